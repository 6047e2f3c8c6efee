package ops

import (
	"encoding/pem"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// clientFunctions implements kong.client.
func clientFunctions() library {
	return library{
		"get_ip":             func(c *Call) { c.PushString(c.X.Request.Peer.Addr().Unmap().String()) },
		"get_forwarded_ip":   func(c *Call) { c.PushString(c.X.Request.Client.Addr().Unmap().String()) },
		"get_port":           func(c *Call) { c.PushNumber(float64(c.X.Request.Peer.Port())) },
		"get_forwarded_port": func(c *Call) { c.PushNumber(float64(c.X.Request.Client.Port())) },
		"get_credential": func(c *Call) {
			c.Allow(AuthenticatedPhases)
			c.PushCredential()
		},
		"get_consumer": func(c *Call) {
			c.Allow(AuthenticatedPhases)
			pushEntity(c, c.X.Consumer)
		},
		"load_consumer": func(c *Call) {
			c.Allow(AuthenticatedPhases)
			id := c.String(1, "consumer_id")
			byName := c.Arg(2).isTruthy()
			if _, err := uuid.Parse(id); err != nil && !byName {
				c.errorf("cannot load a consumer with an id that is not a uuid")
			}
			found := c.Consumer("id", id)
			if found == nil && byName {
				found = c.Consumer("username", id)
			}
			pushEntity(c, found)
		},
		"authenticate": func(c *Call) {
			c.Allow(Access)
			consumer := c.optionalTableArg(1, "consumer")
			credential := c.optionalTableArg(2, "credential")
			if consumer == nil && credential == nil {
				c.errorf("either credential or consumer must be provided")
			}
			c.Authenticate(consumer, credential)
			c.DistinguishCaller(c.Arg(1), c.Arg(2))
		},
		"get_protocol": func(c *Call) {
			c.Allow(AuthenticatedPhases)
			switch q, r := &c.X.Request, c.X.Route; {
			case r != nil && len(r.Protocols) == 1:
				c.PushString(r.Protocols[0])
			case c.Arg(1).isTruthy() && q.Trusted && q.ForwardedProto == "https":
				c.PushString("https")
			default:
				c.PushString(q.Scheme)
			}
		},
	}
}

func pushEntity[E any](c *Call, e *E) {
	if e == nil {
		c.PushNil()
	} else {
		c.PushEntity(e)
	}
}

// scalarField returns the named member of t if it is a string or a number, and "" otherwise.
func scalarField(t Table, name string) string {
	if t != nil {
		if a := t.Field(name); a.Kind == KindString || a.Kind == KindNumber {
			return a.Text
		}
	}
	return ""
}

// PushCredential pushes the request's credential with its consumer_id, or nil.
func (c *Call) PushCredential() {
	switch cr := &c.X.Credential; {
	case *cr == pdk.Credential{}:
		c.PushNil()
	case cr.Entity != nil:
		c.PushEntity(cr.Entity)
		if cr.ConsumerID != "" {
			c.AddField("consumer_id", cr.ConsumerID, true)
		}
	default:
		c.PushMap(3, false)
		for _, f := range [...][2]string{{"id", cr.ID}, {"consumer_id", cr.ConsumerID}, {"key", cr.Key}} {
			if f[1] != "" {
				c.AddField(f[0], f[1], true)
			}
		}
	}
}

// ConsumerIn finds a consumer by id or by a unique field. view may be nil.
func ConsumerIn(view pdk.View, field, value string) *entity.Consumer {
	var found any
	switch {
	case view == nil:
	case field == "id":
		found = view.ByID(entity.Consumers, value)
	default:
		found = view.ByKey(entity.Consumers, field, value)
	}
	consumer, _ := found.(*entity.Consumer)
	return consumer
}

// tlsFunctions implements kong.client.tls.
func tlsFunctions() library {
	return library{
		"get_full_client_certificate_chain": func(c *Call) {
			var b []byte
			for _, certificate := range c.X.Request.ClientChain {
				b = append(b, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
			}
			c.pushOptional(string(b), len(b) > 0)
		},
		"set_client_verify": func(c *Call) {
			c.Allow(BodyPhases)
			result := c.String(1, "result")
			if result != "SUCCESS" && result != "NONE" && !strings.HasPrefix(result, "FAILED:") {
				c.errorf(`unknown client verify value: %s accepted values are: "SUCCESS", "NONE" or "FAILED:<reason>"`, result)
			}
			c.X.SetLogValue("request.tls.client_verify", result, pdk.LogReplace)
		},
		"disable_session_reuse": func(c *Call) {
			c.Allow(Certificate)
			c.X.Handshake.DisableResumption = true
			c.PushBool(true)
		},
	}
}

// routerFunctions implements kong.router.
func routerFunctions() library {
	return library{
		"get_route":   func(c *Call) { pushEntity(c, c.X.Route) },
		"get_service": func(c *Call) { pushEntity(c, c.X.Service) },
	}
}
