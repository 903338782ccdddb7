// Simulates network latency between nodes by delaying all traffic of one loopback address, with netem or a proxy.
import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { SHORT_JVM } from '../../harness/cluster/node-program.ts'
import { cpuMs } from '../../harness/cluster/proc.ts'
import { type LinkDelay, type LinkUsage, median } from './results.ts'
import { prioritize } from './usage.ts'

export const NEAR_HOST = '127.0.0.1'
export const FAR_HOST = '127.0.0.2'

const ONE_WAY_MICROSECONDS = 500
/** The latency that the proxy's own wake-ups and system calls add. */
const PROXY_MICROSECONDS = 200
/** The proxy runs at a higher priority, because a real network never waits for a CPU. */
const PROXY_PRIORITY = 10
const IDLE_PINGS = 300
const PING_INTERVAL_MS = 200
const PING_TIMEOUT_MS = 30_000
const IN_NAMESPACE = 'VERSUS_NETEM'

/** The commands that delay traffic to and from `FAR_HOST`. Other packets are unaffected. */
const NETEM = [
  'ip link set lo up',
  'tc qdisc add dev lo root handle 1: htb',
  'tc class add dev lo parent 1: classid 1:1 htb rate 100gbit burst 16m cburst 16m quantum 65536',
  `tc qdisc add dev lo parent 1:1 netem delay ${ONE_WAY_MICROSECONDS}us limit 100000`,
  ...['src', 'dst'].map(
    (end) => `tc filter add dev lo parent 1: protocol ip u32 match ip ${end} ${FAR_HOST} flowid 1:1`,
  ),
].join(' && ')

/**
 * Restarts this program in a new network namespace with netem. Returns only if the program is already in that
 * namespace, or cannot create it. `tc` runs only under `unshare`, so it never touches the machine's real interfaces.
 */
export function restartWithNetem(): void {
  if (IN_NAMESPACE in process.env) return
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const unshare = ['unshare', ...user, '--net', 'sh', '-c', `PATH=$PATH:/usr/sbin:/sbin; ${NETEM} && exec "$@"`, 'sh']
  if (spawnSync('env', [...unshare, 'true']).status !== 0) return
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.execve?.('/usr/bin/env', ['env', ...unshare, ...self], { ...process.env, [IN_NAMESPACE]: '1' })
}

/**
 * A simulated network link with a 1 ms round trip. To put a server behind the link, bind the server to `bindHost` and
 * forward its port. Clients then connect to `FAR_HOST`.
 */
export class Link {
  readonly bindHost: string = FAR_HOST
  private readonly proxy: ChildProcessByStdio<Writable, Readable, null> | undefined
  private readonly forwarded: AsyncIterator<string> | undefined
  private readonly echo = createServer({ noDelay: true }, (socket) => socket.on('error', () => {}).pipe(socket))

  private constructor(classes: string) {
    if (IN_NAMESPACE in process.env) return
    const args = ['DelayProxy', FAR_HOST, NEAR_HOST, `${ONE_WAY_MICROSECONDS - PROXY_MICROSECONDS}`]
    const options = [...SHORT_JVM, '-Xlog:disable', '-Xmx32m', '-XX:MaxDirectMemorySize=1g', '-cp', classes]
    this.bindHost = NEAR_HOST
    this.proxy = spawn('java', [...options, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.proxy.stdin.on('error', () => {})
    this.forwarded = createInterface(this.proxy.stdout)[Symbol.asyncIterator]()
  }

  static async open(classes: string): Promise<Link> {
    const link = new Link(classes)
    await once(link.echo.listen(0, link.bindHost), 'listening')
    await link.forward(link.echoPort)
    if (link.proxy?.pid !== undefined) prioritize(link.proxy.pid, /./, PROXY_PRIORITY)
    return link
  }

  async forward(port: number): Promise<void> {
    this.proxy?.stdin.write(`${port}\n`)
    if ((await this.forwarded?.next())?.done === true) throw new Error('the proxy between the nodes has exited')
  }

  async measureIdle(): Promise<LinkDelay> {
    const times: number[] = []
    await using socket = await this.connect()
    while (times.length < IDLE_PINGS) times.push(await ping(socket))
    return { kind: this.proxy === undefined ? 'netem' : 'proxy', roundTripMs: median(times) }
  }

  /** Measures the delay and the cost of the link until `work` settles. */
  async measureDuring(work: Promise<unknown>): Promise<LinkUsage> {
    const ended = Promise.allSettled([work]).then(() => true)
    const before = this.proxyCpuMs
    const times: number[] = []
    await using socket = await this.connect()
    do times.push(await ping(socket))
    while (!(await Promise.race([ended, sleep(PING_INTERVAL_MS, false)])))
    return { roundTripMs: median(times), proxyCpuMs: this.proxyCpuMs - before }
  }

  close(): void {
    this.proxy?.kill('SIGKILL')
    this.echo.close()
  }

  private get echoPort(): number {
    return (this.echo.address() as AddressInfo).port
  }

  private get proxyCpuMs(): number {
    return this.proxy?.pid === undefined ? 0 : cpuMs(this.proxy.pid)
  }

  private async connect(): Promise<Socket> {
    const socket = connect({ host: FAR_HOST, port: this.echoPort, noDelay: true }).on('error', () => {})
    await once(socket, 'connect')
    return socket
  }
}

async function ping(socket: Socket): Promise<number> {
  const echoed = once(socket, 'data', { signal: AbortSignal.timeout(PING_TIMEOUT_MS) })
  const begunMs = performance.now()
  socket.write('.')
  await echoed
  return performance.now() - begunMs
}
