package pdk

import "testing"

func TestHasConnectionLogin(t *testing.T) {
	for field, want := range map[Field]bool{
		{"Authorization", "NTLM TlRMTVNTUAAB"}: true, {"authorization", "ntlm\ta"}: true, {"AUTHORIZATION", " \tNEGOTIATE a"}: true,
		{"Authorization", "Kerberos a"}: true, {"Proxy-Authorization", "Negotiate"}: true,
		{"Authorization", "Bearer NTLM"}: false, {"Authorization", ""}: false, {"Authorization", "NTL"}: false, {"X-Authorization", "NTLM a"}: false,
	} {
		var q Request
		q.Header.Add("Authorization", "Basic a")
		q.Header.Add(field.Name, field.Value)
		if got := q.HasConnectionLogin(); got != want {
			t.Errorf("%q: got %t, want %t", field, got, want)
		}
	}
}

type unevictablePool struct{ closed int }

func (*unevictablePool) Evictable() bool { return false }
func (p *unevictablePool) Close()        { p.closed++ }

func openUnevictable(q *Request) (*PrivatePool, *unevictablePool) {
	private := q.OpenPrivatePool("server", func() ConnPool { return new(unevictablePool) })
	return private, private.Pool.(*unevictablePool)
}

func TestPrivatePoolClosesAfterClientAndRequests(t *testing.T) {
	q := &Request{PrivatePools: new(PrivatePools)}
	private, pool := openUnevictable(q)
	q.PrivatePools.Close()
	if pool.closed != 0 {
		t.Error("the pool was closed during a request")
	}
	private.Release()
	late, latePool := openUnevictable(q)
	late.Release()
	if pool.closed != 1 || latePool.closed != 1 || q.HasPrivatePool() {
		t.Errorf("the pools were closed %d and %d times, want once each", pool.closed, latePool.closed)
	}
}

func TestUnevictablePoolsAreBounded(t *testing.T) {
	isKept := func() (*Request, bool) {
		q := &Request{PrivatePools: new(PrivatePools)}
		t.Cleanup(q.PrivatePools.Close)
		private, pool := openUnevictable(q)
		private.Release()
		return q, pool.closed == 0
	}
	first, _ := isKept()
	for i := range maxUnevictablePools() - 1 {
		if _, kept := isKept(); !kept {
			t.Fatalf("pool %d was closed below the limit", i+2)
		}
	}
	if _, kept := isKept(); kept {
		t.Error("a pool was kept above the limit")
	}
	first.PrivatePools.Close()
	if _, kept := isKept(); !kept {
		t.Error("a pool was closed although a client had left")
	}
}
