package config

import (
	"fmt"
	"testing"
)

func TestListenersHaveKafkasGrammar(t *testing.T) {
	for text, want := range map[string]string{
		"A://fd00::7:9092":        "[A://[fd00::7]:9092]",
		"A://:::9092":             "[A://[::]:9092]",
		"A://[fe80::1%eth0]:9092": "[A://[fe80::1%eth0]:9092]",
		"A://fe80::1%eth0:9092":   "[A://[fe80::1%eth0]:9092]",
		"A://[kafka-0]:9092":      "[A://kafka-0:9092]",
		"A://my_host.:09092":      "[A://my_host.:9092]",
		"A://fd00::7":             "",
		"A://kafka:9092:9092":     "",
	} {
		got, err := parseEndpoints(text)
		if (err != nil) != (want == "") || err == nil && fmt.Sprint(got) != want {
			t.Errorf("%s is %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestAPodsIPv6AddressNeedsNoBracketsInAnySetting(t *testing.T) {
	b, _, err := load("", []string{"process.roles=broker,controller", "node.id=1", "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://:::9092,CONTROLLER://fd00::7:9093", "advertised.listeners=PLAINTEXT://fd00::7:9092",
		"controller.quorum.voters=1@fd00::7:9093,2@fd00::8:9093,3@fd00::9:9093", "web.listen=fd00::7:8080",
		"etcd.listen=:::9093"}, nil, machineWith())
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintln(b.AdvertisedListeners, b.Etcd.Cluster[1], b.Etcd.Listen, b.WebListen)
	if want := "[PLAINTEXT://[fd00::7]:9092] 2@[fd00::8]:9093 [::]:9093 [fd00::7]:8080\n"; got != want {
		t.Errorf("the addresses are %s, want %s", got, want)
	}
	if got, err := ParseEtcdEndpoint("https://fd00::7:2379/", false); got != "https://[fd00::7]:2379" {
		t.Errorf("an endpoint of etcd is %s, %v", got, err)
	}
	if got := BootstrapServers(map[string]string{"bootstrap.servers": "SSL://fd00::7:9092,a:1"}); got != "[fd00::7]:9092,a:1" {
		t.Errorf("bootstrap.servers is %s", got)
	}
}
