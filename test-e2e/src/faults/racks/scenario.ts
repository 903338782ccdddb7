import { formatAddress, sizeText, sum } from '@millrace/base'
import { type Mix, ownCluster, type ProcessNode } from '@millrace/chaos'
import { type Client, json, type TopicMetadata, type TopicPartition } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import { hasProc, residentBytes } from '../../harness/cluster/proc.ts'
import { highest } from '../../harness/report/statistics.ts'
import { Load, nowUs } from '../../harness/trial/load.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { custom } from '../../harness/trial/schedules.ts'
import type { Row, Stage } from '../../harness/trial/stage.ts'
import { activeController, controllerCosts, prepareRacks, rackOf, RACKS } from './rack-cluster.ts'

const TOPIC_PARTITIONS = 100
const STEADY_MS = 1_000
const CONCURRENT_TOPICS = 10
const CALL = { timeoutMs: 120_000 }
/**
 * The new broker must receive at least this fraction of the per-broker average of replicas and leaders. The margin
 * allows for the imbalance that the balancer tolerates: 2% for replicas and up to 4% for leaders.
 */
const FAIR = 0.94

type Partition = TopicMetadata['partitions'][number] & TopicPartition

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

export interface RacksOptions {
  readonly brokers: number
  readonly settings: readonly string[]
  readonly partitions: number
  /** How many of the partitions get records. */
  readonly written: number
  readonly rate: number
  readonly killsActive: boolean
  /** The time limit for each event. */
  readonly timeoutMs: number
}

/** A rack fails and returns, and then a broker joins. */
export function racks(options: RacksOptions): Scenario {
  return async (stage) => {
    const cluster = (stage.cluster = await prepareRacks(options.brokers + 1, options.settings))
    const brokers = cluster.nodes.slice(RACKS.length)
    const joiner = brokers.at(-1) as ProcessNode
    await Promise.all(cluster.nodes.slice(0, -1).map((node) => node.start()))
    const bootstrap = brokers.slice(0, -1).map(formatAddress)
    const client = stage.connect({ bootstrap })
    await client.admin.waitForBrokers(bootstrap.length, CALL)
    const events: Row[] = []
    let load: Load | null = null
    await controllerCosts(cluster)
    let sinceUs = nowUs()

    const allAre = (isFine: (partition: Partition) => boolean) => async (): Promise<true> => {
      const all = await listPartitions(client)
      const missing = Math.max(0, options.partitions - all.length) + all.filter((state) => !isFine(state)).length
      if (missing > 0) throw new Error(`${missing} partitions are not there yet`)
      return true
    }
    const isInSync = allAre(({ replicas, isr }) => isr.length === replicas.length)

    /** Waits until the cluster has settled, and measures the time since the previous event. */
    async function settle(event: string, isSettled: () => unknown, killed: readonly number[] = []): Promise<void> {
      stage.say(`waiting until ${event}`)
      await until(event, options.timeoutMs, isSettled, killed.length > 0 ? 100 : 1_000)
      const tookMs = Math.round((nowUs() - sinceUs) / 1_000)
      await load?.settle()
      const { fenced, ...costs } = await controllerCosts(cluster)
      // Each killed broker should be fenced once, so any other fencing must have hit a running broker.
      stage.report({
        'living-broker-fenced': fenced.filter((id, at) => !killed.includes(id) || fenced.indexOf(id) < at),
      })
      const clusterBytes = hasProc ? sum(cluster.nodes.map((node) => (node.running ? residentBytes(node.pid) : 0))) : 0
      const slowestWriteMs = highest(load?.latenciesMs(sinceUs) ?? [])
      const figures = Object.entries({ tookMs, slowestWriteMs, ...costs, clusterBytes })
      events.push({
        event,
        ...Object.fromEntries(
          figures.map(([name, value]) => [name, /bytes$/i.test(name) ? sizeText(value) : Math.round(value)]),
        ),
      })
      sinceUs = nowUs()
    }

    await createTopics(client, options.partitions)
    await settle('the new topics are in sync', isInSync)
    const written = spread(options)
    const producer = client.producer({ deliveryTimeoutMs: 300_000, value: json<number>() })
    const offsets = new Map<number, number>()
    const writes = (load = new Load(stage, options, async (value) => {
      const { offset } = await producer.send({ ...(written[value % written.length] as TopicPartition), value })
      offsets.set(value, offset)
    }))
    // New replicas count as in sync before their logs exist, and writes block until the logs are created.
    await settle('the brokers have created their logs', async () => {
      const fromUs = nowUs() - 1_000 * STEADY_MS
      return (
        (await writes.settle()) &&
        writes.sent.length >= written.length &&
        highest(writes.latenciesMs(fromUs)) < STEADY_MS
      )
    })

    async function* schedule(): AsyncGenerator<Mix> {
      const doomed = RACKS.find((name) => (name === rackOf(activeController(cluster).id)) === options.killsActive)
      const rack = cluster.nodes.filter(({ id, running }) => running && rackOf(id) === doomed)
      const ids = rack.map(({ id }) => id)
      await controllerCosts(cluster)
      sinceUs = nowUs()
      yield custom(`kill rack ${doomed}`, async () => (await Promise.all(rack.map((node) => node.kill()))).length > 0)
      await settle(
        'all partitions have leaders',
        allAre(({ leader }) => leader >= 0 && !ids.includes(leader)),
        ids,
      )
      for (const node of rack) node.launch()
      await settle('the rack is in sync again', isInSync, ids)
      await joiner.start()
      await settle(`broker ${joiner.id} has its share`, async () => {
        const status = (await client.admin.brokerConfigs(joiner.id, CALL)).find(
          ({ name }) => name === 'auto.balance.status',
        )
        const hasMoved = (await listPartitions(client)).some(({ replicas }) => replicas.includes(joiner.id))
        return hasMoved && status?.value === 'balanced'
      })
    }

    return {
      // The schedule itself starts the nodes, and watches all topics.
      environment: await ownCluster({ bootstrap }),
      topicPrefix: 'topic-0',
      progress: () => writes.acknowledged.length,
      schedule: schedule(),
      async check() {
        stage.table('events', events)
        await writes.stop()
        const found = await stage.read(written, { bootstrap })
        const misplaced = found.filter(({ value, offset }) => (offsets.get(Number(value)) ?? offset) !== offset)
        stage.report({ ...writes.compare(found.map(({ value }) => Number(value))), 'write-failed': writes.failures })
        stage.report({ misplaced: misplaced.map(({ value }) => value) })
        return { acknowledged: writes.acknowledged.length, ...(await checkShare(stage, client, brokers)) }
      },
    }
  }
}

async function createTopics({ admin }: Client, partitions: number): Promise<void> {
  const topics = Array.from({ length: Math.ceil(partitions / TOPIC_PARTITIONS) }, (_, at) => ({
    name: `topic-${at}`,
    partitions: Math.min(TOPIC_PARTITIONS, partitions - at * TOPIC_PARTITIONS),
    replicationFactor: RACKS.length,
  }))
  for (let at = 0; at < topics.length; at += CONCURRENT_TOPICS)
    await admin.createTopics(topics.slice(at, at + CONCURRENT_TOPICS), CALL)
}

/** Returns the partitions that get records. */
function spread({ partitions, written }: RacksOptions): TopicPartition[] {
  const count = Math.min(partitions, written)
  return Array.from({ length: count }, (_, at) => {
    const index = Math.floor((at * partitions) / count)
    return { topic: `topic-${Math.floor(index / TOPIC_PARTITIONS)}`, partition: index % TOPIC_PARTITIONS }
  })
}

async function listPartitions({ admin }: Client): Promise<Partition[]> {
  const topics = await admin.listTopics(CALL)
  return topics.flatMap(({ name, partitions }) => partitions.map((state) => ({ ...state, topic: name })))
}

/** Checks that the last broker has its share, that `__changes` gives a reason for each move, and that racks differ. */
async function checkShare(stage: Stage, client: Client, brokers: readonly ProcessNode[]): Promise<Row> {
  const joiner = brokers.at(-1)?.id ?? -1
  const explained = new Set<string>()
  for await (const { value } of client.consumer({
    assign: [{ topic: '__changes' }],
    until: 'end',
    value: json<Audited>(),
  }))
    for (const { name, partitions = [] } of value?.changes ?? [])
      for (const { partition, to, reason } of partitions)
        if (reason !== undefined && to.includes(joiner)) explained.add(`${name}/${partition}`)
  const partitions = await listPartitions(client)
  const nameOf = ({ topic, partition }: Partition): string => `${topic}/${partition}`
  const own = partitions.filter(({ replicas }) => replicas.includes(joiner))
  // Each rack has one replica of each partition.
  const fairReplicas = Math.floor(partitions.length / brokers.filter(({ id }) => rackOf(id) === rackOf(joiner)).length)
  const fairLeaders = Math.floor(partitions.length / brokers.length)
  const leaders = own.filter(({ leader }) => leader === joiner).length
  stage.expect(own.length >= FAIR * fairReplicas - 1, 'unbalanced', 'the new broker has too few replicas')
  stage.expect(leaders >= FAIR * fairLeaders - 2, 'unbalanced', 'the new broker leads too few partitions')
  stage.report({
    'move-without-reason': own.map(nameOf).filter((name) => !explained.has(name)),
    'two-replicas-in-a-rack': partitions
      .filter(({ replicas }) => new Set(replicas.map(rackOf)).size < replicas.length)
      .map(nameOf),
  })
  return { replicas: own.length, fairReplicas, leaders, fairLeaders }
}
