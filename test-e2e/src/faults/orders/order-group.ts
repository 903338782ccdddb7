import { join } from 'node:path'
import type { Client } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import { Load, type Pace } from '../../harness/trial/load.ts'
import type { Row, Stage } from '../../harness/trial/stage.ts'
import { nodeCommand, type WorkerProcess } from '../../harness/trial/worker-process.ts'
import { checkOrders, type Handling, type Order } from './check-orders.ts'
import { CommitMonitor } from './commit-monitor.ts'
import { HEARTBEAT_MS, type MemberClient, type MemberEvent, type MemberOptions, SESSION_MS } from './member-clients.ts'

export const GROUP = 'order-handling'
const TOPIC = 'orders'
const CUSTOMERS = 1_000
const SETTLE_MS = 180_000
/** A member that has lost a partition can keep reading it, but only until its session expires. */
const STALE_MS = 30_000

/** With KIP-848 the broker sets these timeouts, so it gets the values that the classic members use. */
export const SHORT_SESSIONS = [
  `group.consumer.min.session.timeout.ms=${SESSION_MS}`,
  `group.consumer.session.timeout.ms=${SESSION_MS}`,
  `group.consumer.min.heartbeat.interval.ms=${HEARTBEAT_MS}`,
  `group.consumer.heartbeat.interval.ms=${HEARTBEAT_MS}`,
]

export interface GroupOptions extends Pace, Pick<MemberOptions, 'client' | 'retries' | 'isConcurrent'> {
  readonly partitions: number
  readonly members: number
}

export interface Member extends Pick<MemberOptions, 'client' | 'clientId'> {
  readonly process: WorkerProcess
}

/** Returns the orders that a member has handled, in order of completion. */
export function handlingsOf({ process }: Member): Handling[] {
  return (process.journal() as (Handling | MemberEvent)[]).filter((entry) => 'offset' in entry)
}

export function eventsOf({ process }: Member): MemberEvent[] {
  return (process.journal() as (Handling | MemberEvent)[]).filter((entry) => 'event' in entry)
}

/** Returns the order with this number. Customers place orders round-robin. */
function orderOf(number: number): Order {
  return { customer: `customer-${number % CUSTOMERS}`, number: Math.floor(number / CUSTOMERS) }
}

/** A producer of orders, and a consumer group that handles them. Each member is a process. */
export class OrderGroup {
  /** All members in start order, including those that have exited. */
  readonly members: Member[] = []
  readonly load: Load
  private readonly stage: Stage
  private readonly client: Client
  private readonly options: GroupOptions
  private readonly monitor: CommitMonitor

  private constructor(stage: Stage, client: Client, options: GroupOptions) {
    const producer = stage.connect().producer()
    this.stage = stage
    this.client = client
    this.options = options
    this.monitor = stage.cleanup.use(new CommitMonitor(client, GROUP))
    this.load = new Load(stage, options, (number) => {
      const [order, partition] = [orderOf(number), (number % CUSTOMERS) % options.partitions]
      return producer.send({ topic: TOPIC, partition, key: order.customer, value: JSON.stringify(order) })
    })
  }

  /** Starts the producer and the members. Resolves when all members are in the group. */
  static async start(stage: Stage, options: GroupOptions): Promise<OrderGroup> {
    const client = stage.connect()
    const configs = { 'message.timestamp.type': 'LogAppendTime', 'min.insync.replicas': '2' }
    await client.admin.createTopic({ name: TOPIC, partitions: options.partitions, replicationFactor: 3, configs })
    const group = new OrderGroup(stage, client, options)
    while (group.members.length < options.members) await group.join()
    await group.settled()
    return group
  }

  get running(): readonly Member[] {
    return this.members.filter(({ process }) => process.running)
  }

  async join(client: MemberClient = this.options.client): Promise<Member> {
    const { stage, options, members } = this
    const clientId = `member-${members.length + 1}`
    const member = { ...options, client, clientId, bootstrap: stage.cluster?.bootstrap, group: GROUP, topic: TOPIC }
    const command = nodeCommand(join(import.meta.dirname, 'member-program.ts'), JSON.stringify(member))
    members.push({ client, clientId, process: await stage.startWorker(command, { pausesItself: true }) })
    return members.at(-1) as Member
  }

  /** Waits until the group is stable, and every running member has joined. In an endless load, each must be reading. */
  async settled(): Promise<void> {
    const sinceMs = this.options.count === undefined ? Date.now() : 0
    await until('a stable group', SETTLE_MS, async () => {
      const [group] = await this.client.admin.groups.describe([GROUP])
      const [state, members] = [group?.state, group?.members ?? []]
      const owned = members.flatMap(({ assignment }) => assignment).length
      if (state !== 'Stable' || members.length !== this.running.length || owned !== this.options.partitions)
        throw new Error(`${state} with ${members.length} of ${this.running.length} members, ${owned} partitions`)
      return this.running.every((member) => (handlingsOf(member).at(-1)?.startedMs ?? 0) >= sinceMs)
    })
  }

  async coordinator(): Promise<number> {
    return (await this.client.admin.groups.describe([GROUP]))[0]?.coordinator.id ?? -1
  }

  /**
   * Stops writing, waits until everything is committed, and stops the members. With `isStrict`, each customer's orders
   * must be handled in order, and none after its commit.
   */
  async check({ isStrict = false } = {}): Promise<Row> {
    const { stage, load, monitor, members } = this
    await load.stop()
    await stage.attempt('uncommitted', this.allCommitted())
    await Promise.all(this.running.map(({ process }) => process.stop()))
    const history = { acknowledged: load.acknowledged.map(orderOf), handlings: members.map(handlingsOf) }
    const { lost, committedEarly, outOfOrder, handledTooLate, ...figures } = checkOrders(
      { ...history, commits: monitor.history },
      isStrict ? 0 : STALE_MS,
    )
    stage.report({
      lost,
      'committed-early': committedEarly,
      'out-of-order': isStrict ? outOfOrder : [],
      'handled-after-commit': handledTooLate,
      'commit-regressed': monitor.trouble,
      'write-failed': load.failures,
    })
    return { ...figures, reopenedStreams: members.flatMap(eventsOf).filter(({ event }) => event === 'reopened').length }
  }

  private allCommitted(): Promise<void> {
    const partitions = Array.from({ length: this.options.partitions }, (_, partition) => ({ topic: TOPIC, partition }))
    return until('the last commits', SETTLE_MS, async () => {
      const ends = await this.client.admin.partitionOffsets(partitions, 'latest')
      const open = ends.filter((end, partition) => end !== (this.monitor.history.get(partition)?.at(-1)?.offset ?? 0))
      if (open.length > 0) throw new Error(`${open.length} partitions have uncommitted orders`)
      return true
    })
  }
}
