package main

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

var words = strings.Fields(`account agent alert api archive audit auth backend batch billing broker
	bucket cache canary cart catalog checkout client cluster collector config consumer cron database
	delivery edge email event export feature fraud frontend gateway graph identity image index ingest
	inventory invoice ledger limit locale media metrics mobile notify order partner payment policy
	pool pricing profile proxy queue ranking region replica report retry review router scheduler
	search session shard shipping storage stream tenant timeout token trace upload vault worker`)

// Parts of a manifest. Each $ and the letter after it stand for a random field.
var manifestParts = []string{
	`{"metadata":{"name":"$w-$w-$h","namespace":"$w","uid":"$u","resourceVersion":"$n$n",` +
		`"creationTimestamp":"$t","labels":{"app.kubernetes.io/name":"$w-$w","pod-template-hash":"$h"}}}`,
	`{"ownerReferences":[{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"$w-$h","uid":"$u",` +
		`"controller":true,"blockOwnerDeletion":true}]}`,
	`{"name":"$w","image":"registry.example/$w/$w@sha256:$h$h$h$h$h$h$h$h","imagePullPolicy":"IfNotPresent",` +
		`"ports":[{"name":"$w","containerPort":$n,"protocol":"TCP"}]}`,
	`{"env":[{"name":"$W_$W_URL","value":"https://$w.$w.svc.cluster.local:$n"},{"name":"$W_$W","value":"$n"},` +
		`{"name":"$W_KEY","valueFrom":{"secretKeyRef":{"name":"$w-$w","key":"$w"}}}]}`,
	`{"resources":{"limits":{"cpu":"$nm","memory":"$nMi"},"requests":{"cpu":"$nm","memory":"$nMi"}}}`,
	`{"readinessProbe":{"httpGet":{"path":"/$w/ready","port":$n,"scheme":"HTTP"},"timeoutSeconds":1,` +
		`"periodSeconds":10,"successThreshold":1,"failureThreshold":3}}`,
	`{"volumeMounts":[{"name":"$w-$h","readOnly":true,"mountPath":"/var/run/$w/$w"}]}`,
	`{"type":"Ready","status":"True","lastProbeTime":null,"lastTransitionTime":"$t","message":"$w $w of $w $w"}`,
	`{"manager":"$w-controller","operation":"Update","time":"$t","fieldsType":"FieldsV1",` +
		`"fieldsV1":{"f:metadata":{"f:labels":{".":{},"f:$w":{}}},"f:spec":{"f:$w":{},"f:$w":{}}}}`,
	`{"annotations":{"$w.example/checksum":"$b","$w.example/owner":"$w-$w@example.org"}}`,
}

func appendField(to []byte, kind byte, r *rand.Rand) []byte {
	switch kind {
	case 'w':
		return append(to, words[r.IntN(len(words))]...)
	case 'W':
		return append(to, strings.ToUpper(words[r.IntN(len(words))])...)
	case 'n':
		return fmt.Append(to, 1+r.IntN(9999))
	case 'h':
		return fmt.Appendf(to, "%08x", r.Uint32())
	case 'u':
		return fmt.Appendf(to, "%08x-%04x-4%03x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<12),
			r.IntN(1<<16), r.Int64N(1<<48))
	case 't':
		return time.Unix(1.7e9+r.Int64N(1e8), 0).UTC().AppendFormat(to, time.RFC3339)
	default:
		return base64.StdEncoding.AppendEncode(to, []byte(randomPool()[r.IntN(poolBytes):][:18]))
	}
}

// documentPool is JSON like that of Kubernetes objects. It has so many parts of one kind in a row,
// as arrays do. Longer runs compress better.
func documentPool(size, run int) string {
	r := rand.New(rand.NewPCG(1, 2))
	pool := make([]byte, 0, poolBytes+sizeMax)
	for len(pool) < poolBytes+size {
		for rest := strings.Repeat(manifestParts[r.IntN(len(manifestParts))], run); rest != ""; {
			text, field, found := strings.Cut(rest, "$")
			pool, rest = append(pool, text...), ""
			if found {
				pool, rest = appendField(pool, field[0], r), field[1:]
			}
		}
		pool = append(pool, ',')
	}
	return outsideHeap(func(to []byte) { copy(to, pool) })
}
