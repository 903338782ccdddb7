// Each node has its own network namespace, which a veth pair connects to a router namespace. The clients run on the
// host, which has a separate veth pair to the router. Faults between nodes therefore never affect clients, and each
// direction of a link can fail separately.
import { MillraceError } from '@millrace/base'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import type { Link } from '../types.ts'
import { SerialQueue, run, tryRunSync } from '../nodes/commands.ts'
import type { LinkState } from '../nodes/machines.ts'
import { freeSubnet } from '../nodes/subnet.ts'

const NAMESPACES = '/var/run/netns'
const HOST = 253
const ROUTER = 254
/** The routing table for packets between nodes. While it is empty, the main table applies. */
const BETWEEN_NODES = '100'
/** The routing table for all packets, including those of clients. */
const FROM_ANYWHERE = '101'

/**
 * A Python script that delays packets through a TUN device named `late`, because not every kernel has `netem`. Closing
 * its stdin ends the script and removes the device.
 */
const DELAY = `import collections, fcntl, os, select, struct, sys, time
tun = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tun, 0x400454CA, struct.pack('16sH22x', b'late', 0x1001))
delay = float(sys.argv[1]) / 1000
packets = collections.deque()
print('ready', flush=True)
while True:
    wait = max(0, packets[0][0] - time.monotonic()) if packets else None
    readable = select.select([tun, 0], [], [], wait)[0]
    if 0 in readable: sys.exit()
    if tun in readable: packets.append((time.monotonic() + delay, os.read(tun, 65536)))
    while packets and packets[0][0] <= time.monotonic(): os.write(tun, packets.popleft()[1])
`

/**
 * Returns the command prefix that runs a program in a network namespace. `ip netns exec` is avoided because it also
 * creates a mount namespace, which would keep the disks from being unmounted.
 */
function enter(namespace: string): readonly string[] {
  return ['nsenter', `--net=${NAMESPACES}/${namespace}`]
}

export class Network {
  readonly name: string
  private readonly subnet: string
  /** Serializes changes, because faults may begin and end concurrently. */
  private readonly changes = new SerialQueue()
  private delay: ChildProcess | null = null

  private constructor(name: string, subnet: string) {
    this.name = name
    this.subnet = subnet
  }

  /** Creates the namespaces `NAME-router`, `NAME-n1` and so on. */
  static async create(name: string, nodes: number): Promise<Network> {
    const subnet = freeSubnet(await run(['ip', '-4', 'route', 'show', 'table', 'all']), process.pid)
    if (subnet === null) throw new MillraceError('IO_FAILED', 'All networks in 198.18.0.0/16 are in use.')
    const network = new Network(name, subnet)
    const ids = Array.from({ length: nodes }, (_, at) => at + 1)
    const namespaces = ['router', ...ids.map((id) => `n${id}`)]
    await run(['ip', '-batch', '-'], namespaces.map((end) => `netns add ${name}-${end}\n`).join(''))
    await network.createRouter()
    for (const id of ids) await network.connectNode(id)
    return network
  }

  address(id: number): string {
    return `${this.subnet}.${id}`
  }

  enterNode(id: number): readonly string[] {
    return enter(`${this.name}-n${id}`)
  }

  links(state: LinkState): Promise<void> {
    return this.changes.run(() => this.apply(state))
  }

  private async apply({ cut = [], unplugged = [], delayMs = 0, delayTo, loss = 0 }: LinkState): Promise<void> {
    const drop = ({ from, to }: Link): string => `-A FORWARD -s ${this.address(from)} -d ${this.address(to)} -j DROP`
    const lossy = `-A FORWARD -i node+ ! -o host -m statistic --mode random --probability ${loss / 100} -j DROP`
    const silent = unplugged.flatMap((id) => [`-A FORWARD -i node${id} -j DROP`, `-A FORWARD -o node${id} -j DROP`])
    const rules = [
      '*filter',
      ':FORWARD ACCEPT',
      ...cut.map(drop),
      ...silent,
      ...(loss > 0 ? [lossy] : []),
      'COMMIT',
      '',
    ]
    // Replaces all rules in one step.
    await run([...enter(`${this.name}-router`), 'iptables-restore'], rules.join('\n'))
    await this.setDelay(delayMs, delayTo)
  }

  private async setDelay(delayMs: number, to: number | undefined): Promise<void> {
    if (this.delay !== null && this.delay.exitCode === null && this.delay.signalCode === null) {
      const gone = once(this.delay, 'exit')
      this.delay.kill('SIGKILL')
      await gone
    }
    this.delay = null
    if (delayMs === 0) return
    const [program, ...args] = [...enter(`${this.name}-router`), 'python3', '-c', DELAY, String(delayMs)]
    // Detach the child into its own process group, so that Ctrl-C does not reach it.
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'], detached: true })
    this.delay = child
    const started = once(child.stdout, 'data').then(() => true)
    const ended = once(child, 'exit').then(() => false)
    if (!(await Promise.race([started, ended])))
      throw new MillraceError('IO_FAILED', 'Packets cannot be delayed: the helper process has exited.')
    await this.configure('router', [
      'link set late up txqueuelen 10000',
      to === undefined
        ? `route add default dev late table ${BETWEEN_NODES}`
        : `route add ${this.address(to)} dev late table ${FROM_ANYWHERE}`,
    ])
  }

  private async createRouter(): Promise<void> {
    const { subnet } = this
    // The host's end of the veth pair, named after the subnet to be unique.
    const device = `millrace-${subnet.split('.')[2]}`
    const nodes = `${subnet}.0/25`
    await run(['ip', 'link', 'add', device, 'type', 'veth', 'peer', 'name', 'host', 'netns', `${this.name}-router`])
    await this.configure('router', [
      'link set lo up',
      `addr add ${subnet}.${ROUTER} peer ${subnet}.${HOST} dev host`,
      'link set host up',
      'rule add pref 10 iif late lookup main',
      `rule add pref 11 from ${nodes} to ${nodes} lookup ${BETWEEN_NODES}`,
      `rule add pref 12 lookup ${FROM_ANYWHERE}`,
    ])
    await run([...enter(`${this.name}-router`), 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward'])
    const host = [
      `addr add ${subnet}.${HOST} peer ${subnet}.${ROUTER} dev ${device}`,
      `link set ${device} up`,
      `route add ${subnet}.0/24 via ${subnet}.${ROUTER}`,
    ]
    await run(['ip', '-batch', '-'], host.join('\n'))
  }

  private async connectNode(id: number): Promise<void> {
    const router = `${this.subnet}.${ROUTER}`
    await this.configure('router', [
      `link add node${id} type veth peer name eth0 netns ${this.name}-n${id}`,
      `addr add ${router} peer ${this.address(id)} dev node${id}`,
      `link set node${id} up`,
    ])
    await this.configure(`n${id}`, [
      'link set lo up',
      `addr add ${this.address(id)} peer ${router} dev eth0`,
      'link set eth0 up',
      `route add default via ${router}`,
    ])
  }

  private async configure(namespace: string, commands: readonly string[]): Promise<void> {
    await run(['ip', '-n', `${this.name}-${namespace}`, '-batch', '-'], `${commands.join('\n')}\n`)
  }
}

/** Kills all processes in the selected namespaces and deletes the namespaces, along with their veth pairs. */
export function removeNamespaces(chosen: (name: string) => boolean): void {
  // The directory does not exist until the first namespace is created.
  const names = existsSync(NAMESPACES) ? readdirSync(NAMESPACES).filter(chosen) : []
  for (const name of names) {
    const { stdout } = spawnSync('ip', ['netns', 'pids', name], { encoding: 'utf8' })
    const pids = stdout.split('\n').filter((pid) => pid !== '')
    if (pids.length > 0) tryRunSync(['kill', '-KILL', ...pids])
  }
  for (const name of names) tryRunSync(['ip', 'netns', 'delete', name])
}
