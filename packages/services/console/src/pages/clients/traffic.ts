import { setTimeout as sleep } from 'node:timers/promises'
import { type ClusterView, type NodeEndpoints, parseSamples } from '@millrace/diagnostics'
import type { ConsoleCluster } from '../../cluster.ts'

const PREFIX = 'millrace_traffic_client'
/** The window over which rates are computed. */
const SPAN_MS = 600_000
/**
 * The minimum interval between stored readings of the nodes' traffic counters. Few are stored, because each reading
 * covers every client of every node.
 */
const KEPT_MS = SPAN_MS / 10
/** The min interval between readings, however many users view the page. */
const PAUSE_MS = 5_000
/** The short interval between the first two readings, both of which are needed to compute rates. */
const FIRST_PAUSE_MS = 2_000
/** How many times a newly started console tries to read the nodes' traffic counters. */
const FIRST_TRIES = 60
const TRY_MS = 500
/** How long a page waits for the nodes' metrics. Slower results appear with the next refresh. */
const MAX_WAIT_MS = 400
/**
 * The minimum pause between traffic readings, as a multiple of the time that the last reading took. This limits the
 * load on the nodes.
 */
const REST = 10
/** How many nodes are queried concurrently. */
const CONCURRENCY = 8

/** A client's counters over some period. Byte counts include only records. */
export interface ClientCounts {
  written: number
  read: number
  requests: number
  /** The time that nodes spent on produce and fetch requests. */
  busySeconds: number
  /** The number of requests that `busySeconds` covers. */
  timed: number
  throttledSeconds: number
}

/** The traffic of one user and client ID. Both names are empty for the aggregate of low-traffic clients. */
export interface ClientTraffic extends ClientCounts {
  readonly user: string
  readonly clientId: string
}

export interface Traffic {
  /** The time that the counts cover; 0 until there are two readings. */
  readonly spanMs: number
  readonly clients: readonly ClientTraffic[]
  /** Nodes that did not respond, with the reason. */
  readonly silent: readonly { readonly node: number; readonly why: string }[]
}

type Counts = ReadonlyMap<string, ClientTraffic>

interface Sample {
  readonly atMs: number
  readonly nodes: ReadonlyMap<number, Counts>
  readonly silent: Traffic['silent']
}

const meters = new WeakMap<ConsoleCluster, TrafficMeter>()

/**
 * Returns the client traffic that was sampled in the last few minutes, or null if the nodes do not report client
 * traffic.
 */
export async function readTraffic(cluster: ConsoleCluster, nodes: readonly number[]): Promise<Traffic | null> {
  if (cluster.nodes === null || (await cluster.nodes.haveAny?.()) === false) return null
  const meter = meters.get(cluster) ?? new TrafficMeter(cluster.nodes)
  meters.set(cluster, meter)
  return meter.read(nodes)
}

/** Returns the last result of `readTraffic` without waiting for a new reading. */
export function cachedTraffic(cluster: ConsoleCluster): Traffic | null {
  return meters.get(cluster)?.traffic() ?? null
}

/** Takes the first readings after startup, so that the first page view has rates. Never rejects. */
export async function startCounting(
  cluster: ConsoleCluster,
  watch: Pick<ClusterView, 'snapshot'>,
  signal: AbortSignal,
): Promise<void> {
  for (let tries = 0; tries < FIRST_TRIES && !signal.aborted; tries++) {
    const running = watch.snapshot?.brokers.filter(({ isRunning }) => isRunning).map(({ id }) => id) ?? []
    const traffic = running.length === 0 ? undefined : await readTraffic(cluster, running).catch(() => undefined)
    if (traffic === null || (traffic !== undefined && traffic.spanMs > 0 && traffic.silent.length === 0)) return
    await sleep(TRY_MS, undefined, { ref: false })
  }
}

/** Computes recent traffic from successive readings of the nodes' counters. */
export class TrafficMeter {
  private readonly endpoints: NodeEndpoints
  private readonly nowMs: () => number
  private readonly readings: Sample[] = []
  private running: Promise<void> | null = null
  private dueMs = Number.NEGATIVE_INFINITY

  constructor(endpoints: NodeEndpoints, nowMs: () => number = () => performance.now()) {
    this.endpoints = endpoints
    this.nowMs = nowMs
  }

  async read(nodes: readonly number[]): Promise<Traffic> {
    if (this.nowMs() >= this.dueMs) this.running ??= this.refresh(nodes).finally(() => (this.running = null))
    await Promise.race([this.running, sleep(MAX_WAIT_MS, undefined, { ref: false })])
    return this.traffic()
  }

  private async refresh(nodes: readonly number[]): Promise<void> {
    const atMs = this.nowMs()
    const found = new Map<number, Counts>()
    const silent: { node: number; why: string }[] = []
    const open = [...nodes]
    const request = async (): Promise<void> => {
      for (let node = open.shift(); node !== undefined; node = open.shift())
        try {
          found.set(node, parseCounts(await this.endpoints.get(node, '/metrics')))
        } catch (error) {
          silent.push({ node, why: (error as Error).message })
        }
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, request))
    if (!this.needsLast()) this.readings.pop()
    this.readings.push({ atMs, nodes: found, silent })
    this.dueMs = atMs + (this.readings.length === 1 ? FIRST_PAUSE_MS : Math.max(PAUSE_MS, REST * (this.nowMs() - atMs)))
    while ((this.readings[1]?.atMs ?? Infinity) <= atMs - SPAN_MS) this.readings.shift()
  }

  /** Whether the last reading must be kept as a baseline for later ones. */
  private needsLast(): boolean {
    const [before, last] = this.readings.slice(-2)
    if (before === undefined || last === undefined) return true
    return last.atMs - before.atMs >= KEPT_MS || [...last.nodes.keys()].some((node) => !before.nodes.has(node))
  }

  traffic(): Traffic {
    const [first, last] = [this.readings[0], this.readings.at(-1)]
    if (first === undefined || last === undefined) return { spanMs: 0, clients: [], silent: [] }
    const sums = new Map<string, ClientTraffic>()
    for (const [node, counts] of last.nodes) {
      // A node may be missing from the earliest readings, so its baseline is the first reading that includes the node.
      const before = first === last ? undefined : this.readings.find(({ nodes }) => nodes.has(node))?.nodes.get(node)
      for (const [key, now] of counts) {
        const sum = sums.get(key) ?? emptyTraffic(now)
        sums.set(key, sum)
        addDifference(sum, now, before?.get(key))
      }
    }
    return { spanMs: last.atMs - first.atMs, clients: [...sums.values()], silent: last.silent }
  }
}

const FIELDS = ['written', 'read', 'requests', 'busySeconds', 'timed', 'throttledSeconds'] as const

/**
 * Adds the increase in a client's counters between `before` and `now` to `sum`. The counters may have been reset to 0
 * in between, because the node restarted or temporarily counted this client together with other clients.
 */
function addDifference(sum: ClientTraffic, now: ClientTraffic, before: ClientTraffic | undefined): void {
  const isReset = before === undefined || before.requests > now.requests
  for (const field of FIELDS) sum[field] += now[field] - (isReset ? 0 : before[field])
}

function emptyTraffic({ user, clientId }: Pick<ClientTraffic, 'user' | 'clientId'>): ClientTraffic {
  return { user, clientId, written: 0, read: 0, requests: 0, busySeconds: 0, timed: 0, throttledSeconds: 0 }
}

function parseCounts(text: string): Counts {
  const counts = new Map<string, ClientTraffic>()
  const of = ([user = '', clientId = '']: readonly string[]): ClientTraffic => {
    const key = JSON.stringify([user, clientId])
    const known = counts.get(key) ?? emptyTraffic({ user, clientId })
    counts.set(key, known)
    return known
  }
  for (const { labels, value } of parseSamples(text, `${PREFIX}_bytes_in_total`)) of(labels).written = value
  for (const { labels, value } of parseSamples(text, `${PREFIX}_bytes_out_total`)) of(labels).read = value
  for (const { labels, value } of parseSamples(text, `${PREFIX}_throttled_seconds_total`))
    of(labels).throttledSeconds = value
  for (const { labels, value, suffix } of parseSamples(text, `${PREFIX}_request_seconds`)) {
    const client = of(labels)
    const isTimed = labels[2] === 'produce' || labels[2] === 'fetch'
    if (suffix === '_count') client.requests += value
    if (suffix === '_count' && isTimed) client.timed += value
    if (suffix === '_sum' && isTimed) client.busySeconds += value
  }
  return counts
}
