import { setTimeout as sleep } from 'node:timers/promises'
import { type ByteStreams, type Disk, type Logger, MillraceError, ErrorCode } from '@millrace/base'
import {
  type Admin,
  type Client,
  type ConsumedRecord,
  createClient,
  type GroupDescription,
  type RecordFormats,
} from '@millrace/client'
import { type Cut, DirectNetwork, MemoryLogger } from '@millrace/runtime'
import type { ClusterImage } from '@millrace/metadata'
import type { ClusterFile } from '@millrace/operations'
import type { Node, NodeConfig } from '@millrace/server'
import { check, CLUSTER, DEFAULTS, OPTIONS } from './arguments.ts'
import { applyFile, splitTopics } from './cluster-file.ts'
import { ClusterNode, type ExtraListeners, notRunning } from './cluster-node.ts'
import { type ClusterConsole, openClusterConsole } from './cluster-console.ts'
import { type ClusterRegistry, startClusterRegistry } from './cluster-registry.ts'
import { ClusterSecurity, type TestApplication, type TestLogin } from './cluster-security.ts'
import { ClusterStates, type ReadOptions, type StableOptions, type WaitOptions } from './cluster-states.ts'
import { RequestFailures } from './faults/failures.ts'
import { type Hold, RequestHolds } from './faults/holds.ts'
import { OBSERVER_CLIENT_ID, withGateway } from './imitation/gateway.ts'
import { imitation } from './imitation/imitation.ts'
import { SERVICES } from './imitation/services.ts'
import { buildNodeConfig, rackSettings, TIERED_STORAGE } from './node-settings.ts'
import { type ReservedPorts, reservePorts } from './ports.ts'
import { caCertificate } from './secured-listener.ts'
import { type Duration, durationMs, steadyNow, TestClock } from './test-clock.ts'
import type {
  Delays,
  Endpoint,
  FailureOptions,
  HoldOptions,
  RequestHold,
  TestCluster,
  TestClusterOptions,
} from './test-cluster.ts'
import { createTopics, sendAll, type TestRecord } from './test-topics.ts'

/** How long clients may take to close. This is short because the nodes are about to be killed anyway. */
const CLIENT_CLOSE_TIMEOUT_MS = 5_000
/**
 * The request timeout. It is shorter than the default 4 s timeout for waits, so that a request to a paused node can
 * still be retried on another node.
 */
const REQUEST_TIMEOUT_MS = 1_500
/**
 * How long to wait for nodes to serve clients again after a clock jump. The wait is limited because a node that cannot
 * reach the controller never resumes.
 */
const SERVING_TIMEOUT_MS = 1_000
const POLL_INTERVAL_MS = 5

/**
 * Starts a cluster in this process, on free ports and with its data in memory. Resolves when every node serves clients.
 * Declare it with `await using` to close it automatically.
 *
 * @example
 * await using cluster = await createTestCluster({ nodes: 3, topics: { orders: { partitions: 3 } } })
 * await cluster.send('orders', [{ key: 'ada', value: { total: 20 } }])
 * cluster.kill(await cluster.leader('orders'))
 * const [order] = await cluster.records('orders', { count: 1 })
 */
export async function createTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  check('createTestCluster', OPTIONS, options)
  return startCluster(options, null)
}

export async function startCluster(options: TestClusterOptions, extra: ExtraListeners | null): Promise<TestCluster> {
  const file =
    options.apply === undefined ? null : await (await import('@millrace/operations')).loadClusterFile(options.apply)
  const count = options.nodes ?? 1
  const { properties = {} } = options
  const reserved = await reservePorts(options.http === true ? 2 * count : count)
  const ports = reserved.ports.slice(0, count)
  let cluster: InProcessCluster | null = null
  try {
    const bootstrap = ports.map((port) => `127.0.0.1:${port}`)
    const security = new ClusterSecurity(bootstrap, options, properties)
    const configs = ports.map((_, at) => {
      const httpPort = reserved.ports[count + at]
      const http = httpPort === undefined ? {} : { 'http.listener': `127.0.0.1:${httpPort}` }
      const own = {
        ...http,
        ...(options.tieredStorage === true && TIERED_STORAGE),
        ...(options.imitate !== undefined && SERVICES[options.imitate].properties),
        ...rackSettings(options.racks?.[at % options.racks.length]),
        ...properties,
        ...security.nodeProperties,
      }
      return buildNodeConfig(at + 1, ports, own, { isSecured: security.isSecured, extraPorts: extra?.ports ?? [] })
    })
    cluster = new InProcessCluster(configs, reserved, { ...options, security, extra })
    await cluster.startAll(options, file)
    return cluster
  } catch (error) {
    await cluster?.close().catch(() => undefined)
    reserved.release()
    throw error
  }
}

interface InProcessOptions extends TestClusterOptions {
  readonly security: ClusterSecurity
  readonly extra: ExtraListeners | null
}

/** The nodes of a test cluster, the connections between them, and their clock. */
class InProcessCluster implements TestCluster {
  readonly bootstrap: string[]
  readonly http: readonly string[]
  readonly ca: string | null
  readonly connection: TestLogin['connection']
  readonly clientProperties: TestLogin['clientProperties']
  readonly client: Client
  readonly network = new DirectNetwork()
  private readonly clock = new TestClock()
  private readonly holds = new RequestHolds()
  private readonly failures = new RequestFailures()
  private readonly nodes: readonly ClusterNode[]
  private readonly reserved: ReservedPorts
  /** The client that the test cluster's own methods use. */
  private readonly observer: Client
  private readonly states: ClusterStates
  private readonly security: ClusterSecurity
  private readonly timeoutMs: number
  private schemas: ClusterRegistry | null = null
  private pages: ClusterConsole | null = null

  constructor(configs: readonly NodeConfig[], reserved: ReservedPorts, options: InProcessOptions) {
    const { security, imitate, extra } = options
    const { connection, clientProperties } = security.defaultLogin
    this.security = security
    this.ca = security.isSecured ? caCertificate() : null
    this.connection = connection
    this.clientProperties = clientProperties
    this.bootstrap = connection.bootstrap
    const scheme = security.isSecured ? 'https' : 'http'
    this.http = configs.flatMap(({ http }) => (http === null ? [] : [`${scheme}://127.0.0.1:${http.bind.port}`]))
    this.reserved = reserved
    const intercept = (clients: ByteStreams, log: Logger): ByteStreams => {
      const streams = this.failures.over(this.holds.over(extra?.intercept(clients, log) ?? clients))
      return imitate === undefined ? streams : withGateway(streams, imitation(imitate, security), log)
    }
    const shared = { network: this.network, clock: this.clock, objects: new Map(), intercept }
    this.nodes = configs.map(
      (config) => new ClusterNode(config, options.log?.(config.nodeId) ?? new MemoryLogger(), shared),
    )
    this.client = createClient({ ...connection, clientId: 'test-cluster' })
    this.observer = createClient({
      ...security.superUser.connection,
      clientId: OBSERVER_CLIENT_ID,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
    })
    this.timeoutMs = options.timeoutMs ?? DEFAULTS.timeoutMs
    this.states = new ClusterStates(this.observer, this.timeoutMs, {
      image: () => this.image(),
      isRunning: (id) => this.active().some((node) => node.id === id),
    })
  }

  get registry(): string {
    return this.schemas?.url ?? ''
  }

  get console(): string {
    return this.pages?.url ?? ''
  }

  async startAll(options: TestClusterOptions, file: ClusterFile | null): Promise<void> {
    const { topics = {}, registry = Boolean(file?.schemas.declared.size), console = false, acls } = options
    await Promise.all(this.nodes.map((node) => node.start()))
    if (this.security.isSecured) await this.asSuperUser((admin) => this.security.provision(admin))
    await this.client.admin.waitForBrokers(this.nodes.length)
    const { own, declared } = splitTopics(topics, file)
    await createTopics(this.client, own)
    const { connection } = this
    const running = (): Node => this.anyNode()
    const authorizingNode = acls === undefined ? null : running
    if (registry)
      this.schemas = await startClusterRegistry({
        connection,
        authorizingNode,
        closeTimeoutMs: CLIENT_CLOSE_TIMEOUT_MS,
      })
    if (file !== null)
      await this.asSuperUser((admin) => applyFile(file, admin, { security: this.security, registry: this.registry }))
    for (const [name, { records = [] }] of declared) await sendAll(this.client, name, records)
    if (console) this.pages = await openClusterConsole({ options: connection, registry: this.registry, running })
  }

  node(id: number): Node {
    const { node } = this.member(id)
    if (node === null) throw notRunning(id)
    return node
  }

  disk(id: number): Disk {
    return this.member(id).disk.disk
  }

  login(user: string): TestLogin {
    return this.security.login(user)
  }

  addApplication(application: TestApplication): Promise<TestLogin> {
    return this.asSuperUser((admin) => this.security.addApplication(admin, application))
  }

  async send(
    topic: string,
    records: readonly TestRecord<unknown, unknown>[],
    formats: RecordFormats<unknown, unknown> = {},
  ): Promise<void> {
    check('cluster.send', CLUSTER.send, { topic, records, formats })
    await sendAll(this.observer, topic, records, formats)
  }

  async records<K = string, V = string>(
    topic: string,
    options: ReadOptions<K, V> = {},
  ): Promise<ConsumedRecord<K, V>[]> {
    check('cluster.records', CLUSTER.records, { topic, options })
    return this.states.records(topic, options)
  }

  async leader(topic: string, partition = 0, options: WaitOptions = {}): Promise<number> {
    check('cluster.leader', CLUSTER.leader, { topic, partition, options })
    return this.states.leader(topic, partition, options)
  }

  async inSync(topic?: string, options: WaitOptions = {}): Promise<void> {
    check('cluster.inSync', CLUSTER.inSync, { topic, options })
    await this.states.inSync(topic, options)
  }

  async stable(group: string, options: StableOptions = {}): Promise<GroupDescription> {
    check('cluster.stable', CLUSTER.stable, { group, options })
    return this.states.stable(group, options)
  }

  async caughtUp(group: string, options: WaitOptions = {}): Promise<void> {
    check('cluster.caughtUp', CLUSTER.caughtUp, { group, options })
    await this.states.caughtUp(group, options)
  }

  kill(id: number): void {
    this.member(id).kill()
  }

  async stop(id: number): Promise<void> {
    await this.member(id).stop()
  }

  async start(id: number, how: { readonly wipe?: boolean } = {}): Promise<void> {
    check('cluster.start', CLUSTER.start, how)
    await this.member(id).start(how)
  }

  pause(id: number): void {
    this.member(id).pause()
  }

  resume(id: number): void {
    this.member(id).resume()
  }

  cut(one: Endpoint, other: Endpoint, how: Cut = 'silent'): void {
    check('cluster.cut', CLUSTER.cut, { one, other, how })
    const [near, far] = this.link(one, other)
    if (far === null) near.clients.cut(how)
    else this.network.cut(near.name, far.name, how)
  }

  async heal(one?: Endpoint, other?: Endpoint): Promise<void> {
    check('cluster.heal', CLUSTER.heal, { one, other })
    if (one !== undefined && other !== undefined) this.link(one, other)
    const given = [one, other].filter((end) => end !== undefined)
    const isMeant = (...ends: readonly Endpoint[]): boolean => given.every((end) => ends.includes(end))
    for (const near of this.nodes)
      for (const far of this.nodes)
        if (near.id < far.id && isMeant(near.id, far.id)) this.network.heal(near.name, far.name)
    await Promise.all(this.nodes.filter(({ id }) => isMeant(id, 'clients')).map(({ clients }) => clients.heal()))
  }

  slow(id: number, delay: number | Delays): void {
    check('cluster.slow', CLUSTER.slow, { delay })
    const { network, disk } = this.member(id).paths
    const { networkMs = 0, diskMs = 0 } = typeof delay === 'number' ? { networkMs: delay } : delay
    network.slow(networkMs)
    disk.slow(diskMs)
  }

  hold(api: string, options: HoldOptions = {}): RequestHold {
    check('cluster.hold', CLUSTER.hold, { api, options })
    const hold = this.holds.add([api], ({ clientId }) => clientId === (options.clientId ?? clientId))
    return this.awaitable(api, hold)
  }

  reject(api: string, code: keyof typeof ErrorCode | number, options: FailureOptions = {}): RequestHold {
    check('cluster.reject', CLUSTER.reject, { api, code, options })
    const number = typeof code === 'number' ? (code as ErrorCode) : ErrorCode[code]
    return this.awaitable(api, this.failures.add({ ...options, api, code: number }))
  }

  loseResponse(api: string, options: FailureOptions = {}): RequestHold {
    check('cluster.loseResponse', CLUSTER.loseResponse, { api, options })
    return this.awaitable(api, this.failures.add({ ...options, api, code: null }))
  }

  private awaitable(api: string, { hasArrived, release }: Hold): RequestHold {
    return { arrived: (waiting = {}) => this.states.requested(api, hasArrived, waiting), release }
  }

  failDisk(id: number, path: string): void {
    this.member(id).disk.fail(path)
  }

  repairDisk(id: number, path: string): void {
    this.member(id).disk.repair(path)
  }

  async advance(by: Duration): Promise<void> {
    check('cluster.advance', CLUSTER.advance, { by })
    const serving = this.active().filter(({ node }) => node?.broker?.status().serving === true)
    this.clock.advance(durationMs(by))
    // Let the timers that are now due run.
    await sleep(POLL_INTERVAL_MS)
    const deadlineMs = steadyNow() + SERVING_TIMEOUT_MS
    while (serving.some(({ node }) => node?.broker?.status().serving === false) && steadyNow() < deadlineMs)
      await sleep(POLL_INTERVAL_MS)
    const isDelivering = (): boolean => this.active().some(({ node }) => node?.services.scheduler?.isIdle === false)
    for (const untilMs = steadyNow() + this.timeoutMs; isDelivering() && steadyNow() < untilMs;)
      await sleep(POLL_INTERVAL_MS)
  }

  now(): number {
    return this.clock.wallMs()
  }

  async close(): Promise<void> {
    // Clear all faults first, or the clients' graceful close would wait for a faulty node.
    for (const node of this.nodes) node.clearFaults()
    this.failures.releaseAll()
    this.holds.releaseAll()
    await this.heal().catch(() => undefined)
    const timeoutMs = CLIENT_CLOSE_TIMEOUT_MS
    await Promise.all([
      this.schemas?.close(),
      this.pages?.close(),
      this.client.close({ timeoutMs }),
      this.observer.close({ timeoutMs }),
    ])
    for (const node of this.nodes) node.kill()
    this.reserved.release()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Changes users or ACLs, and waits until every node that serves clients has applied the change. */
  private async asSuperUser<T>(change: (admin: Admin) => Promise<T>): Promise<T> {
    await using client = createClient({ ...this.security.superUser.connection, clientId: OBSERVER_CLIENT_ID })
    const result = await change(client.admin)
    const index = this.image()?.index ?? 0
    await this.states.applied(() =>
      this.active().flatMap(({ id, node }) => {
        const status = node?.broker?.status()
        return status?.serving === true && !status.fenced && status.metadataIndex < index ? [id] : []
      }),
    )
    return result
  }

  private member(id: number): ClusterNode {
    const node = this.nodes[id - 1]
    if (node === undefined)
      throw new MillraceError('REQUEST_REFUSED', `There is no node ${id}.`, {
        fix: `The nodes are 1 to ${this.nodes.length}.`,
      })
    return node
  }

  /** The two ends of a connection; null stands for the clients. */
  private link(one: Endpoint, other: Endpoint): readonly [ClusterNode, ClusterNode | null] {
    if (one === other)
      throw new MillraceError('REQUEST_REFUSED', `There is no connection between ${one} and itself.`, {
        fix: 'Name two nodes, or a node and "clients".',
      })
    if (one === 'clients') return [this.member(other as number), null]
    return [this.member(one), other === 'clients' ? null : this.member(other)]
  }

  private anyNode(): Node {
    const node = this.active()[0]?.node ?? null
    if (node === null) throw new MillraceError('UNREACHABLE', 'No node of the cluster is running.')
    return node
  }

  /** The nodes that run and are not paused. */
  private active(): readonly ClusterNode[] {
    return this.nodes.filter(({ node, isPaused }) => node !== null && !isPaused)
  }

  /** The metadata of the active controller. If two controllers claim to be active, the newer metadata is used. */
  private image(): ClusterImage | null {
    const images = this.active().flatMap(({ node }) =>
      node?.controller?.active === true ? [node.controller.image] : [],
    )
    return images.sort((a, b) => b.index - a.index)[0] ?? null
  }
}
