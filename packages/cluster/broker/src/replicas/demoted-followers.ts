import { ErrorCode, type Standby, type World } from '@millrace/base'
import { avoidsLeadership, type ClusterImage, isDemoted } from '@millrace/metadata'
import { DescribeDemotedLagApi, type DescribeDemotedLagResponse, standbysIn } from '@millrace/protocol'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { BrokerEnv } from '../env.ts'
import type { DemotedFollower } from '../types.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/** Measures how far the demoted brokers are behind in the partitions that this broker leads. */
export function demotedFollowers({ brokers }: ClusterImage, slots: ReplicaSlots): readonly DemotedFollower[] {
  return [...brokers.values()].filter(avoidsLeadership).map(({ id }) => {
    const follower = { id, replicas: 0, lagMs: 0, standbyOf: [] as Omit<Standby, 'broker'>[] }
    for (const { machine, image } of slots.all()) {
      const { topicId, partition, replicas, isr, addingReplicas } = image
      if (machine.role !== 'leader' || !replicas.includes(id) || isr.includes(id) || addingReplicas.includes(id))
        continue
      follower.replicas++
      follower.lagMs = Math.max(follower.lagMs, Math.round(machine.followerLagUs(id) / 1000))
      if (machine.isStandby(id)) follower.standbyOf.push({ topicId, partition })
    }
    return follower
  })
}

export interface StandbyQueriesDeps {
  readonly image: ClusterImage
  readonly slots: ReplicaSlots
  readonly requests: BrokerRequests
}

/** Asks the partition leaders which demoted replicas can take over, and answers the same request of other brokers. */
export class StandbyQueries {
  private readonly world: World
  private readonly nodeId: number
  private readonly deps: StandbyQueriesDeps

  constructor({ world, config }: BrokerEnv, deps: StandbyQueriesDeps) {
    this.world = world
    this.nodeId = config.nodeId
    this.deps = deps
    deps.requests.serve(DescribeDemotedLagApi, (_request, respond) =>
      respond({ errorCode: ErrorCode.NONE, errorMessage: null, followers: demotedFollowers(deps.image, deps.slots) }),
    )
  }

  /** Finds the standbys of this broker's partitions. A partition has none if its leader does not respond in time. */
  find(timeoutMs: number, done: (standbys: readonly Standby[]) => void): void {
    const awaited = this.leadersOfDemotedReplicas()
    if (awaited.size === 0) return done([])
    const responses: DescribeDemotedLagResponse[] = []
    const finish = (): void => {
      timer.cancel()
      awaited.clear()
      done(responses.flatMap(standbysIn))
    }
    const timer = this.world.timers.after(timeoutMs * 1000, finish)
    for (const leader of awaited)
      this.deps.requests.send(leader, DescribeDemotedLagApi, {}, (response) => {
        if (response !== null) responses.push(response)
        if (awaited.delete(leader) && awaited.size === 0) finish()
      })
  }

  private leadersOfDemotedReplicas(): Set<number> {
    const { image } = this.deps
    const leaders = new Set<number>()
    const demoted = [...image.brokers.values()].filter(isDemoted)
    for (const { id } of demoted)
      for (const { leader, replicas, isr } of image.partitionsOf(id))
        if (leader !== -1 && replicas.includes(this.nodeId) && !isr.includes(id)) leaders.add(leader)
    return leaders
  }
}
