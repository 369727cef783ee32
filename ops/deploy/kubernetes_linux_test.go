package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
)

// manifests decodes ops/kubernetes strictly, and returns the objects of one type.
func manifests[T runtime.Object](t *testing.T) (found []T) {
	t.Helper()
	scheme := runtime.NewScheme()
	must(t, errors.Join(apps.AddToScheme(scheme), core.AddToScheme(scheme), policy.AddToScheme(scheme)))
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	files, err := filepath.Glob("../kubernetes/*.yaml")
	must(t, err)
	for _, file := range files {
		for document := range strings.SplitSeq(read(t, file), "\n---\n") {
			object, _, err := decoder.Decode([]byte(document), nil, nil)
			must(t, err)
			if typed, ok := object.(T); ok {
				found = append(found, typed)
			}
		}
	}
	return found
}

func TestTheManifestsAreValidAndSelectTheirPods(t *testing.T) {
	pair, proxy := manifests[*apps.StatefulSet](t)[0], manifests[*apps.Deployment](t)[0]
	pods := []labels.Set{
		labels.Merge(pair.Spec.Template.Labels, labels.Set{apps.StatefulSetPodNameLabel: pair.Name + "-0"}),
		labels.Merge(pair.Spec.Template.Labels, labels.Set{apps.StatefulSetPodNameLabel: pair.Name + "-1"}),
		proxy.Spec.Template.Labels,
	}
	selects := func(name string, selector labels.Set) {
		var got []int
		for i, pod := range pods {
			if selector.AsSelector().Matches(pod) {
				got = append(got, i)
			}
		}
		want := map[string][]int{"aof": {0, 1}, "aof-0": {0}, "aof-1": {1}, "aof-leader": {2}, "aof-haproxy": {2}}[name]
		if !slices.Equal(got, want) {
			t.Errorf("%s selects the pods %v, want %v", name, got, want)
		}
	}
	selects(pair.Name, pair.Spec.Selector.MatchLabels)
	selects(proxy.Name, proxy.Spec.Selector.MatchLabels)
	for _, s := range manifests[*core.Service](t) {
		selects(s.Name, s.Spec.Selector)
	}
	for _, budget := range manifests[*policy.PodDisruptionBudget](t) {
		selects(budget.Name, budget.Spec.Selector.MatchLabels)
	}
	if grace := *pair.Spec.Template.Spec.TerminationGracePeriodSeconds; float64(grace) <= longestShutdown.Seconds() {
		t.Errorf("the grace period is %d s, but a shutdown can take %v", grace, longestShutdown)
	}
}

func TestTheHAProxyConfigurationIsTheTestedOne(t *testing.T) {
	bare := func(text string) string { // without comments, addresses and blank lines
		text = regexp.MustCompile(`#.*|\S*:(4637|8?443)\b`).ReplaceAllString(text, "")
		return regexp.MustCompile(`\s*\n\s*`).ReplaceAllString(strings.TrimSpace(text), "\n")
	}
	got, want := bare(manifests[*core.ConfigMap](t)[0].Data["haproxy.cfg"]), bare(read(t, "../haproxy/haproxy.cfg"))
	if got != want {
		t.Errorf("the ConfigMap has\n%s\n\nbut ops/haproxy/haproxy.cfg has\n%s", got, want)
	}
}

// newPod prepares a pod's volumes and environment. sources has the contents of Secrets and ConfigMaps. If the test runs
// as root, the processes get the pod's user, and the volumes get the owners and modes that the kubelet gives them.
func newPod(t *testing.T, dir, name string, spec *core.PodSpec, sources map[string]map[string]string) *container {
	t.Helper()
	c, first, security := &container{dir: dir}, &spec.Containers[0], spec.SecurityContext
	create := func(path string, mode os.FileMode, err error) {
		must(t, err)
		if os.Geteuid() == 0 {
			c.user = &syscall.Credential{Uid: uint32(*security.RunAsUser), Gid: uint32(*security.RunAsGroup)}
			must(t, os.Chown(path, 0, int(*security.FSGroup)))
		}
		must(t, os.Chmod(path, mode))
	}
	var paths []string
	for _, mount := range first.VolumeMounts {
		root := filepath.Join(dir, name+"-"+mount.Name)
		paths = append(paths, mount.MountPath, root)
		i := slices.IndexFunc(spec.Volumes, func(v core.Volume) bool { return v.Name == mount.Name })
		if i < 0 { // a newly formatted persistent volume
			create(root, 0o775|os.ModeSetgid, os.MkdirAll(root+"/lost+found", 0o700))
			continue
		}
		create(root, 0o755, os.Mkdir(root, 0o700))
		secret := spec.Volumes[i].Secret
		if config := spec.Volumes[i].ConfigMap; config != nil {
			secret = &core.SecretVolumeSource{SecretName: config.Name, DefaultMode: new(int32(0o644))}
		}
		for key, text := range sources[secret.SecretName] {
			if i := slices.IndexFunc(secret.Items, func(item core.KeyToPath) bool { return item.Key == key }); i >= 0 {
				key = secret.Items[i].Path
			}
			file := root + "/.." + key
			create(file, os.FileMode(*secret.DefaultMode), os.WriteFile(file, []byte(text), 0o600))
			must(t, os.Symlink(file, root+"/"+key))
		}
	}
	for _, from := range first.EnvFrom {
		for key, value := range sources[from.SecretRef.Name] {
			c.env = append(c.env, key+"="+value)
		}
	}
	for _, v := range first.Env {
		if v.ValueFrom != nil && v.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			paths = append(paths, "$("+v.Name+")", name)
		}
		c.env = append(c.env, v.Name+"="+cmp.Or(v.Value, name))
	}
	c.local = strings.NewReplacer(paths...)
	return c
}

// portOf resolves the named port of a probe.
func portOf(t *testing.T, c *core.Container, name string) string {
	t.Helper()
	i := slices.IndexFunc(c.Ports, func(p core.ContainerPort) bool { return p.Name == name })
	if i < 0 {
		t.Fatalf("the container %s has no port %s", c.Name, name)
	}
	return fmt.Sprint(c.Ports[i].ContainerPort)
}

func TestAppendsThroughHAProxyReachTheLeaderDuringARollout(t *testing.T) {
	dir := prepare(t, "haproxy", "openssl")
	pair := &manifests[*apps.StatefulSet](t)[0].Spec.Template.Spec
	ips, front := []string{loopback(t, "4637"), loopback(t, "4637")}, loopback(t, "8443")
	token, err := output(exec.Command(dir+"/aof", "token", "create", "app", "--allow=all", "--dir", dir))
	must(t, err)
	must(t, errors.Join(os.Mkdir(dir+"/bucket", 0o700), os.Chmod(dir+"/bucket", 0o777)))
	sources := map[string]map[string]string{
		"aof-bucket": {"AOF_COLD": "file://" + dir + "/bucket"},
		"aof-tokens": {"tokens.toml": read(t, dir+"/tokens.toml")},
	}
	pods, stop := [2]*container{}, [2]func(){}
	line := append([]string{dir + "/aof"}, pair.Containers[0].Args...)
	for i, ip := range ips { // both start at once, as with the Parallel policy
		pods[i] = newPod(t, dir, fmt.Sprint("aof-", i), pair, sources)
		pods[i].useImage(t, ip)
		stop[i] = start(t, pods[i].command(t, line...))
	}
	ready := func() {
		c := &pair.Containers[0]
		for _, ip := range ips {
			for _, p := range []*core.HTTPGetAction{c.LivenessProbe.HTTPGet, c.ReadinessProbe.HTTPGet} {
				await(t, func() error { return curl("http://" + ip + ":" + portOf(t, c, p.Port.StrVal) + p.Path) })
			}
		}
	}
	ready()
	client := startProxy(t, dir, front, ips, token)
	client("0", "append", "orders")
	for _, record := range []string{"1", "2"} { // each pod is stopped once, while it leads
		leader := slices.IndexFunc(ips, func(ip string) bool { return curl(ip+":4637/readyz?for=append") == nil })
		stop[leader]()
		client(record, "append", "orders", "--lock-wait=1m")
		stop[leader] = start(t, pods[leader].command(t, line...))
		ready()
	}
	if got := client("", "cat", "orders"); got != "0\n1\n2" {
		t.Errorf("the stream has %q", got)
	}
}

// startProxy runs the HAProxy pod, and returns a function that runs an aof command through it.
func startProxy(t *testing.T, dir, ip string, pods []string, token string) func(string, ...string) string {
	t.Helper()
	_, err := output(exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=aof-leader",
		"-addext", "subjectAltName=IP:"+ip, "-keyout", dir+"/tls.key", "-out", dir+"/tls.crt"))
	must(t, err)
	config, spec := manifests[*core.ConfigMap](t)[0], &manifests[*apps.Deployment](t)[0].Spec.Template.Spec
	local := strings.NewReplacer("aof-0:", pods[0]+":", "aof-1:", pods[1]+":", "bind :", "bind "+ip+":",
		"/etc/ssl/aof", dir+"/proxy-tls")
	pod := newPod(t, dir, "proxy", spec, map[string]map[string]string{
		config.Name: {"haproxy.cfg": local.Replace(config.Data["haproxy.cfg"])},
		"aof-tls":   {"tls.crt": read(t, dir+"/tls.crt"), "tls.key": read(t, dir+"/tls.key")},
	})
	c := &spec.Containers[0]
	start(t, pod.command(t, c.Command...))
	address := ip + ":" + portOf(t, c, c.ReadinessProbe.TCPSocket.Port.StrVal)
	await(t, func() error { return curl("--cacert", dir+"/tls.crt", "https://"+address+"/livez") })
	return func(input string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), dir+"/aof", args...)
		cmd.Env = []string{"AOF_SERVER=https://" + address, "AOF_TOKEN=" + token, "SSL_CERT_FILE=" + dir + "/tls.crt"}
		cmd.Stdin = strings.NewReader(input)
		out, err := output(cmd)
		must(t, err)
		return out
	}
}
