// The gateway's own command includes every backend and its test suite. This one has only files, and builds in two thirds of the time.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
)

func main() {
	if err := (meta.XattrMeta{}).Test(os.Args[2]); err != nil {
		log.Fatal("the file system keeps no extended attributes: ", err)
	}
	files, err := posix.New(os.Args[2], meta.XattrMeta{}, posix.PosixOpts{Concurrency: 1000, CopyObjectThreshold: 5 << 30})
	if err != nil {
		log.Fatal(err)
	}
	untilStopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err = embedgw.RunVersityGW(untilStopped, files, &embedgw.Config{
		Ports: []string{os.Args[1]}, RootUserAccess: "test", RootUserSecret: "testtest", HealthPath: "/_health",
		MaxConnections: 10000, MaxRequests: 10000, MultipartMaxParts: 10000, KeepAlive: true, Quiet: true,
	})
	if err != nil {
		log.Fatal(err)
	}
}
