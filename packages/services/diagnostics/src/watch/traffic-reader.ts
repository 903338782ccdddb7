import { checkExpiry } from '../doctor/certificates.ts'
import type { Finding } from '../finding.ts'
import { type BrokerTracker, parseFullPaths } from './broker-tracker.ts'
import type { Timeouts } from '../judge/groups.ts'
import { parseInvalidRecords } from '../judge/invalid-records.ts'
import { parseActivity } from '../judge/requests.ts'
import { parseSamples } from './metrics-text.ts'
import type { GroupTracker } from './group-tracker.ts'
import { WaitingClients } from './missing-uses.ts'
import { PeriodicTask, type RefreshContext } from './refresh-context.ts'
import type { TopicTracker, Traffic } from './topic-tracker.ts'

const HOUR_MS = 3_600_000
/** The resolution of the last hour's history. */
const MARK_MS = HOUR_MS / 12

/** The HTTP endpoints of Millrace's nodes. */
export interface NodeEndpoints {
  /** The response body of a node, such as that of `/metrics`. Rejects unless the status is 200. */
  get(node: number, path: string): Promise<string>
  /** Whether any node has an HTTP endpoint. Apache Kafka brokers have none. Default: true. */
  haveAny?(): Promise<boolean>
}

export interface Trackers {
  /** The IDs of the running brokers. */
  readonly running: readonly number[]
  readonly brokers: ReadonlyMap<number, BrokerTracker>
  readonly topics: ReadonlyMap<string, TopicTracker>
  readonly groups: ReadonlyMap<string, GroupTracker>
}

const NO_TRAFFIC = 'The Kafka protocol does not report it. Millrace nodes do, at their HTTP endpoint (http.listener).'
const ESTIMATED = 'They are estimated from the number of records and the sizes of the logs, without compacted topics.'

/** Reads the nodes' metrics: bytes produced and consumed, and group member timeouts. */
export class TrafficReader {
  /** Node certificates that expire soon. */
  ending: readonly Finding[] = []
  /** The clients that keep asking for topics that do not exist. */
  waiting = new WaitingClients()
  /** Whether a running broker still lacks the two consecutive readings that a rate needs. */
  isMissingRates = false
  private readonly nodes: NodeEndpoints | null
  private readonly periodicTask = new PeriodicTask(0)
  /** The comma-separated IDs of the nodes whose counters are summed. */
  private counted = ''
  /** Samples of the member timeout counters from the last hour, oldest first. */
  private timeoutsBefore: readonly { readonly atMs: number; readonly counts: ReadonlyMap<string, Timeouts> }[] = []

  constructor(nodes: NodeEndpoints | null) {
    this.nodes = nodes
  }

  async refresh(context: RefreshContext, trackers: Trackers): Promise<void> {
    const { gaps, world } = context
    const { nodes } = this
    if (nodes === null || (await nodes.haveAny?.()) === false) {
      gaps.set('Bytes that consumers read', NO_TRAFFIC)
      gaps.set('Members that time out', NO_TRAFFIC)
      gaps.set('Exact bytes that producers write', ESTIMATED)
      return
    }
    await this.periodicTask.runIfDue(world, () => this.read(context, trackers, nodes))
    this.isMissingRates = trackers.running.some((id) => trackers.brokers.get(id)?.writtenPerSecond === null)
  }

  /** Forces a reading at the next refresh, however long the last reading took. */
  markDue(): void {
    this.periodicTask.markDue()
  }

  private async read({ gaps, slices, world }: RefreshContext, trackers: Trackers, nodes: NodeEndpoints): Promise<void> {
    const topics = new Map<string, { written: number; read: number }>()
    const timeouts = new Map<string, { session: number; rebalance: number }>()
    const ending: Finding[] = []
    const waiting = new WaitingClients()
    let isComplete = true
    for (const [id, broker] of trackers.brokers) {
      if (!trackers.running.includes(id)) {
        broker.trafficUnknown()
        continue
      }
      const text = await gaps.captureForBroker(id, 'Traffic', () => nodes.get(id, '/metrics'))
      await slices.yieldNow()
      isComplete &&= text !== null
      if (text === null) {
        broker.trafficUnknown()
        continue
      }
      broker.recordTraffic(brokerTraffic(text), world.wallMs())
      // The other figures stay valid if one of these requests fails.
      broker.recordActivity(await nodes.get(id, '/activity').then(parseActivity, () => null), world.wallMs())
      broker.invalidRecords = await nodes.get(id, '/invalid-records').then(parseInvalidRecords, () => null)
      broker.fullPaths = parseFullPaths(text)
      const ends = Array.from(parseSamples(text, 'millrace_certificate_end_timestamp_seconds'), ({ value }) => value)
      if (ends.length > 0) ending.push(...checkExpiry(id, 1_000 * Math.min(...ends), world.wallMs()))
      addTopics(topics, text)
      addTimeouts(timeouts, text)
      waiting.add(text)
      await slices.yieldNow()
    }
    this.ending = ending
    this.waiting = waiting
    // Skip this reading if any node is missing from it. The missing counters would look like a drop in traffic,
    // followed by a burst when the node returns.
    if (!isComplete) return
    this.resetIfNodesChanged(trackers)
    for (const [name, tracker] of trackers.topics) tracker.recordTraffic(topics.get(name) ?? NOTHING, world.wallMs())
    this.recordTimeouts(timeouts, trackers.groups, world.wallMs())
  }

  /** Resets the counters if the set of nodes has changed. */
  private resetIfNodesChanged({ running, topics }: Trackers): void {
    const nodes = running.join()
    if (nodes === this.counted) return
    this.counted = nodes
    this.timeoutsBefore = []
    for (const tracker of topics.values()) tracker.forgetCounts()
  }

  private recordTimeouts(
    counts: ReadonlyMap<string, Timeouts>,
    groups: ReadonlyMap<string, GroupTracker>,
    atMs: number,
  ): void {
    const isNew = atMs - (this.timeoutsBefore.at(-1)?.atMs ?? -Infinity) >= MARK_MS
    const marks = isNew ? [...this.timeoutsBefore, { atMs, counts }] : this.timeoutsBefore
    this.timeoutsBefore = marks.filter((mark) => atMs - mark.atMs <= HOUR_MS)
    const [before] = this.timeoutsBefore
    for (const [name, tracker] of groups) {
      const now = counts.get(name) ?? NO_TIMEOUTS
      const then = (before?.counts ?? counts).get(name) ?? NO_TIMEOUTS
      tracker.timeouts = {
        session: Math.max(0, now.session - then.session),
        rebalance: Math.max(0, now.rebalance - then.rebalance),
      }
    }
  }
}

const NOTHING: Traffic = { written: 0, read: 0 }
const NO_TIMEOUTS: Timeouts = { session: 0, rebalance: 0 }

function brokerTraffic(text: string): Traffic {
  const [written] = parseSamples(text, 'millrace_broker_produced_bytes_total')
  const [read] = parseSamples(text, 'millrace_broker_fetched_bytes_total')
  return { written: written?.value ?? 0, read: read?.value ?? 0 }
}

/** Adds a node's per-topic traffic to `topics`. */
function addTopics(topics: Map<string, { written: number; read: number }>, text: string): void {
  const add = (way: 'written' | 'read', name: string): void => {
    for (const { labels, value } of parseSamples(text, name)) {
      const counts = topics.get(labels[0] ?? '') ?? { written: 0, read: 0 }
      counts[way] += value
      topics.set(labels[0] ?? '', counts)
    }
  }
  add('written', 'millrace_traffic_topic_bytes_in_total')
  add('read', 'millrace_traffic_topic_bytes_out_total')
}

function addTimeouts(timeouts: Map<string, { session: number; rebalance: number }>, text: string): void {
  for (const { labels, value } of parseSamples(text, 'millrace_consumergroup_rebalances_total')) {
    const [, group = '', reason] = labels
    if (reason !== 'session-timeout' && reason !== 'rebalance-timeout') continue
    const counts = timeouts.get(group) ?? { session: 0, rebalance: 0 }
    counts[reason === 'session-timeout' ? 'session' : 'rebalance'] += value
    timeouts.set(group, counts)
  }
}
