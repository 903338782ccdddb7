// Keeps the elections at a broker's planned stop, and at its next start, from losing acks=1 records.
import type { MachineContext } from '../context.ts'
import type { PartitionImage } from '../image/image.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { RequestOf } from '../requests.ts'

type Check = Generator<readonly MetadataRecord[], boolean, void>

/** Adds a partition and its leader epoch to a digest, which starts at 0. The order does not matter. */
export function addLeadership(digest: number, { topicId, partition, leaderEpoch }: PartitionImage): number {
  let hash = mix(mix(1, partition), leaderEpoch)
  for (let at = 0; at < topicId.length; at++) hash = mix(hash, topicId.charCodeAt(at))
  return digest ^ hash
}

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1)
  return product ^ (product >>> 15)
}

/** Whether a stopping broker's leaderships have changed since it checked that their successors have all records. */
export function* hasUncheckedLeaderships(
  { state, splitter }: MachineContext,
  { brokerId, checkedLeaderships = null }: RequestOf<'heartbeat'>,
): Check {
  if (checkedLeaderships === null) return false
  let digest = 0
  for (const partition of state.partitionsOf(brokerId)) {
    if (splitter.isFull) yield* splitter.endPart([])
    splitter.visited++
    if (partition.leader === brokerId) digest = addLeadership(digest, partition)
  }
  return digest !== checkedLeaderships
}

/** Whether a starting broker could be elected from the ELR in place of a last leader that is awaited. */
export function* awaitsLastLeader(
  { state, splitter }: MachineContext,
  { brokerId, awaitedBrokers = [] }: RequestOf<'heartbeat'>,
): Check {
  if (awaitedBrokers.length === 0) return false
  for (const { leader, isr, elr, lastKnownElr } of state.partitionsOf(brokerId)) {
    if (splitter.isFull) yield* splitter.endPart([])
    splitter.visited++
    if (!elr.includes(brokerId)) continue
    const ahead = leader === -1 ? lastKnownElr.filter((id) => elr.includes(id)) : isr
    if (ahead.length > 0 && ahead.every((id) => awaitedBrokers.includes(id))) return true
  }
  return false
}
