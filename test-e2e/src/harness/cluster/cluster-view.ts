// Asks the nodes of a cluster for its state.
import type { Cluster, ProcessNode } from '@millrace/chaos'
import type { Client } from '@millrace/client'
import { parseSamples } from '@millrace/diagnostics'
import { IncrementalAlterConfigsApi, CreateTopicsApi } from '@millrace/protocol'
import { pauseAfter } from './pacing.ts'
import { Wire } from './clients/wire.ts'

export interface PartitionView {
  /** The leader's ID, or -1 if there is none. */
  readonly leader: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

const NO_PARTITION: PartitionView = { leader: -1, replicas: [], isr: [] }
/** Calls `poll` until it returns something other than null. */
export async function waitFor<T>(
  what: string,
  timeoutMs: number,
  poll: () => Promise<T | null> | T | null,
  pauseMs = 25,
): Promise<T> {
  const startMs = Date.now()
  for (let trouble = ''; ;) {
    const polledMs = performance.now()
    const found = await Promise.resolve()
      .then(poll)
      .catch((error: unknown) => {
        trouble = ` (${String(error)})`
        return null
      })
    if (found !== null) return found
    if (Date.now() - startMs > timeoutMs) throw new Error(`${what}: timed out after ${timeoutMs} ms${trouble}`)
    await pauseAfter(polledMs, pauseMs)
  }
}

/** Calls `isReached` until it returns true. */
export async function until(what: string, timeoutMs: number, isReached: () => unknown, pauseMs = 25): Promise<void> {
  await waitFor(what, timeoutMs, async () => (await isReached()) === true || null, pauseMs)
}

/** Waits until all partitions of the topics have a leader and, if wanted, a full ISR. */
export function allLed(
  { admin }: Client,
  topics: readonly string[],
  wanted: 'a leader' | 'every replica',
): Promise<void> {
  const areLed = async (): Promise<true> => {
    const waiting = (await admin.describeTopics(topics))
      .flatMap(({ partitions }) => partitions)
      .filter(({ leader, isr, replicas }) => leader < 0 || (wanted === 'every replica' && isr.length < replicas.length))
    if (waiting.length > 0) throw new Error(`${waiting.length} partitions wait`)
    return true
  }
  return until(`${wanted} of each partition`, 900_000, areLed, 500)
}

/** Runs `use` with a connection to a node, and closes it afterwards. */
export async function withWire<T>(port: number, use: (wire: Wire) => Promise<T>, host?: string): Promise<T> {
  using wire = await Wire.open(port, host)
  return await use(wire)
}

/** Sums a node's samples of a metric, or those with the value `label`. Throws if the node lacks the metric. */
export async function readMetric(
  { id, host, httpPort }: ProcessNode,
  name: string,
  label: string | null = null,
): Promise<number> {
  const response = await fetch(`http://${host}:${httpPort}/metrics`, { signal: AbortSignal.timeout(30_000) })
  const samples = [...parseSamples(await response.text(), name)]
  if (samples.length === 0) throw new Error(`node ${id} has no metric ${name}`)
  return samples.reduce((sum, { labels, value }) => sum + (label === null || labels.includes(label) ? value : 0), 0)
}

export class ClusterView {
  private readonly cluster: Cluster
  /** Nodes to skip, such as paused ones, which accept connections but never respond. */
  readonly silent = new Set<number>()

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** Asks the running nodes in turn until one responds. */
  async ask<T>(use: (wire: Wire) => Promise<T>): Promise<T> {
    let last: unknown = new Error('no node is running')
    for (const node of this.cluster.nodes) {
      if (!node.running || this.silent.has(node.id)) continue
      try {
        return await withWire(node.port, use, node.host)
      } catch (error) {
        last = error
      }
    }
    throw last
  }

  askNode<T>(id: number, use: (wire: Wire) => Promise<T>): Promise<T> {
    return withWire(this.cluster.node(id).port, use)
  }

  async partition(topic: string, partition = 0): Promise<PartitionView> {
    const { topics } = await this.ask((wire) => wire.metadata([topic]))
    const found = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
    if (found === undefined) return NO_PARTITION
    return { leader: found.leaderId, replicas: found.replicaNodes, isr: found.isrNodes }
  }

  async controller(): Promise<number> {
    return (await this.ask((wire) => wire.quorum())).leader
  }

  /** Resolves with the leader as soon as there is one and the ISR has at least `size` members. */
  inSync(topic: string, size: number, timeoutMs = 30_000): Promise<number> {
    return waitFor(`${size} in-sync replicas of ${topic}`, timeoutMs, async () => {
      const { leader, isr } = await this.partition(topic)
      return leader >= 0 && isr.length >= size ? leader : null
    })
  }

  /** Creates a topic with the given brokers for each partition. The first broker becomes the leader. */
  async createTopic(
    name: string,
    assignments: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const answer = await this.ask((wire) =>
      wire.ask(CreateTopicsApi, 5, {
        topics: [
          {
            name,
            numPartitions: -1,
            replicationFactor: -1,
            assignments: assignments.map((brokerIds, partitionIndex) => ({
              partitionIndex,
              brokerIds: [...brokerIds],
            })),
            configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
          },
        ],
        timeoutMs: 10_000,
        validateOnly: false,
      }),
    )
    const { errorCode = -1, errorMessage = null } = answer.topics[0] ?? {}
    if (errorCode !== 0) throw new Error(`CreateTopics for ${name} returned error ${errorCode}: ${errorMessage}`)
  }

  /**
   * Changes a topic setting. Retries as a client would, because a starting node may close the connection instead of
   * responding.
   */
  async setConfig(topic: string, key: string, value: string): Promise<void> {
    const change = (wire: Wire): Promise<unknown> =>
      wire.ask(IncrementalAlterConfigsApi, 1, {
        resources: [{ resourceType: 2, resourceName: topic, configs: [{ name: key, configOperation: 0, value }] }],
        validateOnly: false,
      })
    await waitFor(`a node to set ${key} of ${topic}`, 30_000, () => this.ask(change))
  }
}
