import { ErrorCode } from '@millrace/base'
import { ShareGroupHeartbeatApi, type ShareGroupHeartbeatResponse } from '@millrace/protocol'
import type { Incarnation } from '@millrace/sim-world'
import type { SimClient } from '../client.ts'
import { Coordinator } from '../groups/coordinator.ts'
import type { JobLog } from './jobs.ts'
import { GROUP, type WorkerPlan } from './plan.ts'
import type { QueueContext } from './context.ts'
import { WireSession } from './wire-session.ts'
import type { Worker } from './worker.ts'

const TICK_US = 100_000
const CLOSE_US = 1_000_000
const REJOIN: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH])

/**
 * A member that uses raw protocol requests. It sends heartbeats to the coordinator and keeps a share session with each
 * leader.
 */
export class WireWorker implements Worker {
  readonly incarnation: Incarnation
  private readonly context: QueueContext
  private readonly client: SimClient
  private readonly coordinator: Coordinator
  private readonly sessions = new Map<number, WireSession>()
  private readonly newSession: (broker: number) => WireSession
  private assigned: readonly JobLog[] = []
  private epoch = 0
  /** The time of the next heartbeat, or Infinity while one is in flight. */
  private heartbeatUs = 0
  private isClosing = false

  constructor(context: QueueContext, plan: WorkerPlan, client: SimClient) {
    const connections = client.newConnections()
    this.context = context
    this.client = client
    this.incarnation = client.incarnation
    this.coordinator = new Coordinator(client, GROUP)
    this.newSession = (broker) => new WireSession({ context, plan, client, connections, broker })
    client.view.wantEpochs()
    client.begin({ wake: () => undefined })
    client.after(0, () => this.tick())
  }

  close(): void {
    if (this.isClosing) return
    this.isClosing = true
    for (const session of this.sessions.values()) session.close()
    this.client.after(CLOSE_US, () => this.client.context.env.schedule.end(this.incarnation))
  }

  private tick(): void {
    const { client, sessions } = this
    const leaderOf = ({ topic, partition }: JobLog): number => client.view.find(topic, partition)?.leader ?? -1
    if (client.nowUs >= this.heartbeatUs || (this.isClosing && Number.isFinite(this.heartbeatUs))) this.heartbeat()
    for (const broker of this.assigned.map(leaderOf))
      if (broker < 0) client.view.invalidate()
      else if (!sessions.has(broker) && !this.isClosing) sessions.set(broker, this.newSession(broker))
    for (const [broker, session] of sessions) session.want(this.assigned.filter((log) => leaderOf(log) === broker))
    client.after(TICK_US, () => this.tick())
  }

  private heartbeat(): void {
    const { client, coordinator, isClosing } = this
    const connection = coordinator.connection()
    if (connection === null) return void (client.draw.chance(10) && coordinator.invalidate())
    const request = {
      groupId: GROUP,
      memberId: client.name,
      memberEpoch: isClosing ? -1 : this.epoch,
      rackId: null,
      // Sending the subscription makes the coordinator resend the assignment, in case a response was lost.
      subscribedTopicNames: this.context.plan.topics.map(({ name }) => name),
    }
    this.heartbeatUs = Number.POSITIVE_INFINITY
    connection.request(ShareGroupHeartbeatApi, 1, request, (response) => {
      if (isClosing) return
      this.heartbeatUs = client.nowUs
      if (response === null) coordinator.invalidate()
      else this.take(response)
    })
  }

  private take({ errorCode, memberEpoch, heartbeatIntervalMs, assignment }: ShareGroupHeartbeatResponse): void {
    const { jobs, fail } = this.context
    if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
      return fail('group-stays', `${this.client.name} gets GROUP_ID_NOT_FOUND in epoch ${this.epoch}`)
    if (REJOIN.has(errorCode)) {
      this.epoch = 0
      this.assigned = []
    } else if (errorCode !== ErrorCode.NONE) this.coordinator.invalidate()
    if (errorCode !== ErrorCode.NONE) return
    this.epoch = memberEpoch
    this.heartbeatUs += heartbeatIntervalMs * 1_000
    if (assignment !== null)
      this.assigned = assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.flatMap((partition) => jobs.logOf(topicId, partition) ?? []),
      )
  }
}
