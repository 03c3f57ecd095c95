// One member of a HashiCorp memberlist cluster on the loopback interface, for bench/detection:
//
//	memberlist PORT
//
// It uses DefaultLANConfig, with encryption because Starling's links are always encrypted. Its
// name is its port. It prints `alive NAME` and `dead NAME` when its member list changes. For each
// port on its standard input, it exchanges its list with that member and prints `exchanged PORT`,
// also if that failed. It exits when the input ends.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"

	"github.com/hashicorp/memberlist"
)

type printer struct{}

func (printer) NotifyJoin(node *memberlist.Node)  { fmt.Println("alive", node.Name) }
func (printer) NotifyLeave(node *memberlist.Node) { fmt.Println("dead", node.Name) }
func (printer) NotifyUpdate(*memberlist.Node)     {}

func main() {
	port, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	config := memberlist.DefaultLANConfig()
	config.Name = os.Args[1]
	config.BindAddr, config.BindPort = "127.0.0.1", port
	config.AdvertiseAddr, config.AdvertisePort = "127.0.0.1", port
	config.SecretKey = make([]byte, 32)
	config.Events = printer{}
	config.LogOutput = io.Discard
	list, err := memberlist.Create(config)
	if err != nil {
		log.Fatal(err)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if _, err := list.Join([]string{"127.0.0.1:" + input.Text()}); err != nil {
			log.Print(err)
		}
		fmt.Println("exchanged", input.Text())
	}
}
