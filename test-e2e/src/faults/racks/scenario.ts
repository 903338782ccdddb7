import { setTimeout as sleep } from 'node:timers/promises'
import type { ProcessNode } from '@millrace/chaos'
import { type Client, createClient, type TopicMetadata } from '@millrace/client'
import { hasProc, residentBytes } from '../../harness/cluster/proc.ts'
import { Load, type Verdict } from './load.ts'
import type { Costs } from './probe.ts'
import { RACKS, type RackCluster } from './rack-cluster.ts'

const TOPIC_PARTITIONS = 100
const STEADY_MS = 1_000
const CONCURRENT_TOPICS = 10
const PROGRESS_MS = 10_000
const CALL = { timeoutMs: 120_000 }
/**
 * The new broker must receive at least this fraction of the per-broker average of replicas and leaders. The margin
 * allows for the imbalance that the balancer tolerates: 2% for replicas and up to 4% for leaders.
 */
const FAIR = 0.94

type Partition = TopicMetadata['partitions'][number]

/** A record of the audit log topic `__changes`. */
interface Audited {
  readonly changes: readonly {
    readonly name: string
    readonly partitions?: readonly {
      readonly partition: number
      readonly to: readonly number[]
      readonly reason?: string
    }[]
  }[]
}

export interface ScenarioOptions {
  readonly partitions: number
  /** How many of the partitions get records. */
  readonly written: number
  readonly rate: number
  readonly killsActive: boolean
  /** The time limit for each event. */
  readonly timeoutMs: number
  say(text: string): void
}

/** The measurements for one event, such as a rack failure, from its start until the cluster has settled. */
export interface Event {
  readonly name: string
  readonly tookMs: number
  readonly slowestWriteMs: number
  readonly livingFenced: readonly number[]
  readonly costs: Costs & { readonly controller: number }
  /** The memory of all nodes, or null if the operating system does not report it. */
  readonly clusterBytes: number | null
}

/** The replicas and leaderships that the new broker received, and its fair share of each. */
export interface Share {
  readonly broker: number
  readonly replicas: number
  readonly fairReplicas: number
  readonly leaders: number
  readonly fairLeaders: number
  /** The number of replicas for which the audit log says why they moved to this broker. */
  readonly explained: number
  /** The partitions with two replicas in one rack. */
  readonly crowded: number
}

export interface Outcome {
  readonly events: readonly Event[]
  readonly share: Share
  readonly records: Verdict
}

/** A rack fails and returns, and then a broker joins. */
export class RackScenario {
  private readonly cluster: RackCluster
  private readonly options: ScenarioOptions
  private readonly client: Client
  private readonly events: Event[] = []
  private load: Load | null = null

  /** The initial brokers must already be running. */
  constructor(cluster: RackCluster, options: ScenarioOptions) {
    this.cluster = cluster
    this.options = options
    this.client = createClient({ bootstrap: cluster.bootstrap })
  }

  async run(): Promise<Outcome> {
    const { cluster, client, options } = this
    await client.admin.waitForBrokers(cluster.bootstrap.length, CALL)
    await cluster.costs()
    await this.event('the topics are created: all replicas in sync', [], () => this.create())
    const load = (this.load = new Load(client, this.writtenPartitions(), options.rate))
    // Wait until writes are fast. New replicas count as in sync before their logs exist, and writes block until the
    // logs are created.
    await this.event('the load starts: the brokers have created their logs', [], () =>
      this.until(1_000, async () => {
        const slowestMs = Math.round(await load.slowest())
        return load.isWarm && slowestMs < STEADY_MS ? null : `the slowest write took ${slowestMs} ms`
      }),
    )
    const rack = this.doomedRack()
    const ids = rack.map(({ id }) => id)
    await this.event(
      `rack ${cluster.rackOf(ids[0] as number)} is killed: every partition has a leader`,
      ids,
      async () => {
        await Promise.all(rack.map((node) => node.kill('SIGKILL')))
        await this.untilAll('without a leader', 100, ({ leader }) => (leader ?? -1) >= 0 && !ids.includes(leader))
      },
    )
    await this.event('the rack returns: all replicas in sync', ids, async () => {
      for (const node of rack) node.launch()
      await this.untilAll('not in sync', 1_000, isInSync)
    })
    const joiner = cluster.brokers.at(-1) as ProcessNode
    await this.event(`broker ${joiner.id} joins: the cluster is balanced`, [], () => this.join(joiner))
    const records = await load.verify()
    return { events: this.events, share: await this.shareOf(joiner.id), records }
  }

  async close(): Promise<void> {
    this.load?.stop()
    await this.client.close({ timeoutMs: 0 })
  }

  private async event(name: string, killed: readonly number[], act: () => Promise<void>): Promise<void> {
    const { cluster, options } = this
    const startMs = performance.now()
    await act()
    const tookMs = performance.now() - startMs
    const slowestWriteMs = (await this.load?.slowest()) ?? 0
    const costs = await cluster.costs()
    const running = cluster.nodes.filter((node) => node.running)
    const clusterBytes = hasProc ? running.reduce((sum, { pid }) => sum + residentBytes(pid), 0) : null
    // Each killed broker should be fenced once, so any other fencing must have hit a running broker.
    const livingFenced = costs.fenced.filter((id, at) => !killed.includes(id) || costs.fenced.indexOf(id) < at)
    this.events.push({ name, tookMs, slowestWriteMs, livingFenced, costs, clusterBytes })
    options.say(`${name} after ${(tookMs / 1000).toFixed(1)} s`)
  }

  private async create(): Promise<void> {
    const { partitions } = this.options
    const topics = Array.from({ length: Math.ceil(partitions / TOPIC_PARTITIONS) }, (_, at) => ({
      name: `topic-${at}`,
      partitions: Math.min(TOPIC_PARTITIONS, partitions - at * TOPIC_PARTITIONS),
      replicationFactor: RACKS.length,
    }))
    for (let at = 0; at < topics.length; at += CONCURRENT_TOPICS)
      await this.client.admin.createTopics(topics.slice(at, at + CONCURRENT_TOPICS), CALL)
    await this.untilAll('not in sync', 1_000, isInSync)
  }

  private writtenPartitions(): readonly { readonly topic: string; readonly partition: number }[] {
    const { partitions, written } = this.options
    const count = Math.min(partitions, written)
    return Array.from({ length: count }, (_, at) => {
      const index = Math.floor((at * partitions) / count)
      return { topic: `topic-${Math.floor(index / TOPIC_PARTITIONS)}`, partition: index % TOPIC_PARTITIONS }
    })
  }

  /** Returns the running brokers and the controller of the rack to be killed. */
  private doomedRack(): readonly ProcessNode[] {
    const { cluster, options } = this
    const active = cluster.rackOf(cluster.activeController().id)
    const rack = RACKS.find((candidate) => (candidate === active) === options.killsActive)
    return cluster.nodes.filter(({ id, running }) => running && cluster.rackOf(id) === rack)
  }

  private async join(joiner: ProcessNode): Promise<void> {
    joiner.launch()
    await joiner.listening(CALL.timeoutMs)
    let hasMoved = false
    await this.until(1_000, async () => {
      const settings = await this.client.admin.brokerConfigs(joiner.id, CALL)
      const status = settings.find(({ name }) => name === 'auto.balance.status')?.value ?? 'off'
      hasMoved ||= (await this.partitions()).some(({ replicas }) => replicas.includes(joiner.id))
      return hasMoved && status === 'balanced' ? null : `the balancer is ${status}`
    })
  }

  private async shareOf(broker: number): Promise<Share> {
    const { cluster } = this
    const partitions = await this.partitions()
    const peers = cluster.brokers.filter(({ id }) => cluster.rackOf(id) === cluster.rackOf(broker))
    const explained = await this.explainedMoves(broker)
    const own = partitions.filter(({ replicas }) => replicas.includes(broker))
    return {
      broker,
      replicas: own.length,
      // Each rack has one replica of each partition.
      fairReplicas: Math.floor(partitions.length / peers.length),
      leaders: partitions.filter(({ leader }) => leader === broker).length,
      fairLeaders: Math.floor(partitions.length / cluster.brokers.length),
      explained: own.filter(({ topic, partition }) => explained.has(`${topic}/${partition}`)).length,
      crowded: partitions.filter(
        ({ replicas }) => new Set(replicas.map((id) => cluster.rackOf(id))).size < replicas.length,
      ).length,
    }
  }

  /** The partitions for which the audit log says why they moved to this broker. */
  private async explainedMoves(broker: number): Promise<ReadonlySet<string>> {
    const explained = new Set<string>()
    const assign = [{ topic: '__changes', partition: 0, from: 'earliest' as const }]
    for await (const { value } of this.client.consumer({ assign, until: 'end' }))
      for (const { name, partitions = [] } of (JSON.parse(Buffer.from(value ?? []).toString()) as Audited).changes)
        for (const { partition, to, reason } of partitions)
          if (reason !== undefined && to.includes(broker)) explained.add(`${name}/${partition}`)
    return explained
  }

  private async partitions(): Promise<readonly (Partition & { readonly topic: string })[]> {
    const topics = await this.client.admin.listTopics(CALL)
    return topics.flatMap(({ name, partitions }) => partitions.map((state) => ({ ...state, topic: name })))
  }

  private untilAll(otherwise: string, pauseMs: number, isFine: (partition: Partition) => boolean): Promise<void> {
    return this.until(pauseMs, async () => {
      const all = await this.partitions()
      const missing = Math.max(0, this.options.partitions - all.length) + all.filter((state) => !isFine(state)).length
      return missing === 0 ? null : `${missing} partitions are ${otherwise}`
    })
  }

  /**
   * Polls `missing` until it returns null. Any text that it returns describes the remaining work, and is printed as
   * progress.
   */
  private async until(pauseMs: number, missing: () => Promise<string | null>): Promise<void> {
    const { timeoutMs } = this.options
    const startMs = performance.now()
    for (let shownMs = 0; ; await sleep(pauseMs)) {
      const text = await missing().catch(String)
      if (text === null) return
      const waitedMs = performance.now() - startMs
      if (waitedMs > timeoutMs) throw new Error(`timed out after ${timeoutMs} ms: ${text}`)
      if (waitedMs - shownMs < PROGRESS_MS) continue
      shownMs = waitedMs
      this.options.say(`  ${Math.round(waitedMs / 1000)} s: ${text}`)
    }
  }
}

function isInSync({ replicas, isr }: Partition): boolean {
  return isr.length === replicas.length
}

/** Describes the expectations that the run did not meet. */
export function findProblems({ events, share, records }: Outcome): readonly string[] {
  const fenced = events.flatMap(({ livingFenced }) => livingFenced)
  const checks: readonly (readonly [isMet: boolean, problem: string])[] = [
    [records.acknowledged > 0, 'no record was acknowledged'],
    [records.lost === 0, `${records.lost} acknowledged records were lost`],
    [records.duplicates === 0, `${records.duplicates} records were written twice`],
    [records.failed === 0, `${records.failed} records could not be written`],
    [fenced.length === 0, `living brokers were fenced: ${fenced.join(', ')}`],
    [share.replicas >= FAIR * share.fairReplicas - 1, 'the new broker has too few replicas'],
    [share.leaders >= FAIR * share.fairLeaders - 2, 'the new broker leads too few partitions'],
    [share.explained === share.replicas, `${share.replicas - share.explained} moves are missing in __changes`],
    [share.crowded === 0, `${share.crowded} partitions have two replicas in one rack`],
  ]
  return checks.filter(([isMet]) => !isMet).map(([, problem]) => problem)
}
