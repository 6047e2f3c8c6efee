package oldcontroller

import (
	"regexp"
	"strings"
)

// product is a controller whose pods become Helm values.
type product struct {
	name string
	// aliases are found in the names of its charts, namespaces and labels.
	aliases []string
	image   *regexp.Regexp
	// mounts lists the mount paths of the product's own chart, which hold no configuration.
	mounts string
	// annotations is the product's value of kubernetes_annotations. ignoredPrefix is the prefix of the other product's annotations.
	annotations, ignoredPrefix string
}

var (
	ingressNginx = &product{
		name:          "ingress-nginx",
		aliases:       []string{"ingress-nginx", "nginx-ingress"},
		annotations:   "nginx",
		ignoredPrefix: "konghq.com/",
		image:         regexp.MustCompile(`(ingress-nginx[/-]controller|` + binaryName + `)(-\w+)?([:@]|$)`),
		mounts:        "/tmp /tmp/nginx /etc/localtime /etc/ingress-controller/ssl",
	}
	kong = &product{
		name:          "Kong",
		aliases:       []string{"kong"},
		annotations:   "kong",
		ignoredPrefix: annotationPrefix + "/",
		image:         regexp.MustCompile(`(^|(^|/)(library|kong|docker\.io)/)kong(-gateway)?([:@]|$)`),
		mounts:        "/tmp /kong_prefix /etc/localtime /var/run/secrets/kubernetes.io/serviceaccount",
	}
)

// productOfClass guesses the product from the ingress class, for use when no controller was found. It returns nil if it cannot tell.
func (in *Installation) productOfClass() *product {
	name := in.classController(in.class)
	switch {
	case strings.Contains(name, "konghq.com"), name == "" && strings.Contains(in.class, "kong"):
		return kong
	case strings.Contains(in.class+name, "nginx"), strings.HasPrefix(name, "k8s.io/"), in.Settings.IsSet("kubernetes_nginx_configmap"):
		return ingressNginx
	}
	return nil
}
