package settings

// daemonSettings are Kong's names for nginx's daemon directive. The last one takes precedence.
var daemonSettings = []string{"nginx_daemon", "nginx_main_daemon"}

// readDaemon reads daemonSettings. One that is neither on nor off is reported as ignored.
func (l *loader) readDaemon() {
	for _, name := range daemonSettings {
		text := l.resolvedText(name)
		on, err := parseBool(text)
		if err == nil {
			l.foreground = ""
		}
		if err == nil && !on {
			l.foreground = name + " is off (" + l.values[name].source + "); set it to on to return to the shell"
		}
		if err == nil || text == "" { // a container image can set a variable of its base image to "", but cannot unset it
			l.named[name] = true
		}
	}
}

// WhyForeground returns why "kong start" may not run the gateway in another process, or "" if it may. It may not
// with nginx_daemon = off, or if the settings came from a pipe, which that process would find empty.
func (s *Settings) WhyForeground() string {
	if _, piped := pipedFiles.Load(s.file); piped {
		return "its settings come from a pipe, so nginx_daemon does not apply"
	}
	return s.foreground
}
