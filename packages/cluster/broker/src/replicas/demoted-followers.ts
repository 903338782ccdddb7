import { avoidsLeadership, type ClusterImage } from '@millrace/metadata'
import type { DemotedFollower } from '../types.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/** Measures how far the demoted brokers are behind in the partitions that this broker leads. */
export function demotedFollowers({ brokers }: ClusterImage, slots: ReplicaSlots): readonly DemotedFollower[] {
  const followers = [...brokers.values()].filter(avoidsLeadership).map(({ id }) => ({ id, replicas: 0, lagMs: 0 }))
  if (followers.length === 0) return followers
  for (const { machine, image } of slots.all()) {
    if (machine.role !== 'leader') continue
    for (const follower of followers) {
      const { id } = follower
      if (!image.replicas.includes(id) || image.isr.includes(id) || image.addingReplicas.includes(id)) continue
      follower.replicas++
      follower.lagMs = Math.max(follower.lagMs, Math.round(machine.followerLagUs(id) / 1000))
    }
  }
  return followers
}
