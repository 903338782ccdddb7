// An erasure is a row that never changes, and a row with its progress. See docs/internals/erasure.md.
import { ErrorCode, isInternalTopic, SCHEMAS_TOPIC, sum, type Uuid } from '@millrace/base'
import { epochError } from '../brokers/brokers.ts'
import type { MachineContext } from '../context.ts'
import type { ClusterImage } from '../image/image.ts'
import { Rejected, succeeded } from '../outcome.ts'
import { metadataLevel } from '../records/levels.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import type { TableRows } from '../records/table-records.ts'
import type { Decision, Outcome, RequestOf } from '../requests.ts'
import { isBeingCopied, restoreAttempt, topicClosure } from '../tiering/restore-state.ts'
import { brokerTierLocation } from '../tiering/tier-location.ts'
import { isTiered } from '../tiering/tiered-topics.ts'
import { protectionProblem } from './delete-protection.ts'

export type Erasure = TableRows['erasure']

/**
 * What an erasure waits for, in this order:
 *
 * - `logs`: every registered broker erases its disks.
 * - `tiers`: the leaders rewrite their segments in the bucket.
 * - `backup`: a restore point is taken that shares no object with the erased records.
 * - `done`: only earlier restore points have the records.
 * - `expired`: nothing has them.
 */
export type ErasureStage = 'logs' | 'tiers' | 'backup' | 'done' | 'expired'
export type ErasureProgress = TableRows['erasureProgress'] & { readonly stage: ErasureStage }

const ERASURE_LEVEL = 12
/** The limits for all remembered erasures. An entry is a key, a prefix or a partition. */
const MAX_ERASURES = 10_000
const MAX_ENTRIES = 250_000
const BEGUN: ErasureProgress = { stage: 'logs', brokers: [], tiers: [], point: null, finishedMs: -1 }

export function mayErase(image: Pick<ClusterImage, 'finalizedLevel'>): boolean {
  return metadataLevel(image) >= ERASURE_LEVEL
}

export function erasureProgress(image: Pick<ClusterImage, 'table'>, id: Uuid): ErasureProgress {
  return (image.table('erasureProgress').get(id) as ErasureProgress | undefined) ?? BEGUN
}

/** Returns the erasures in these stages, the oldest first. */
export function erasuresIn(image: Pick<ClusterImage, 'table'>, ...stages: ErasureStage[]): [Uuid, Erasure][] {
  return [...image.table('erasure')].filter(([id]) => stages.includes(erasureProgress(image, id).stage))
}

/** Returns why keys cannot be erased from a topic, or null if they can. */
export function erasureRefusal(image: ClusterImage, topic: string): string | null {
  if (!mayErase(image)) return 'erasure needs a finished upgrade: run "millrace cluster finalize"'
  if (isInternalTopic(topic) || topic === SCHEMAS_TOPIC) return `${topic} is an internal topic`
  if (isBeingCopied(image, topic) || topicClosure(image, topic) !== null)
    return `topic ${topic} is a mirror, or is being restored or deleted; erase after its promotion or restore`
  return protectionProblem(image, topic)
}

/** The brokers that have yet to report their disks as clean. A report counts until its broker registers again. */
export function uncleanBrokers(image: ClusterImage, { stage, brokers }: ErasureProgress): number[] {
  const unclean = [...image.brokers.values()].filter(
    ({ id, epoch }) => !brokers.some((clean) => clean.id === id && clean.epoch === epoch),
  )
  return stage === 'logs' ? unclean.map(({ id }) => id) : []
}

/** The partitions that may have erased records in the bucket, or on their way there. */
export function uncleanTiers(image: ClusterImage, { topicId, ends }: Erasure, progress: ErasureProgress): number[] {
  const topic = image.topics.get(topicId)
  if (topic === undefined || (progress.stage !== 'logs' && progress.stage !== 'tiers')) return []
  const clean = new Set(progress.tiers)
  const count = isTiered(image, topic.name) ? Math.min(ends.length, topic.partitions.length) : 0
  return Array.from({ length: count }, (_, partition) => partition).filter((partition) => !clean.has(partition))
}

/** Returns the stage that the recorded facts allow. A restore must first create the topics. */
export function reachedStage(image: ClusterImage, erasure: Erasure, progress: ErasureProgress): ErasureStage {
  const { stage, point } = progress
  if (stage === 'done' || stage === 'expired' || restoreAttempt(image) !== null) return stage
  if (uncleanBrokers(image, progress).length > 0) return 'logs'
  if (uncleanTiers(image, erasure, progress).length > 0) return 'tiers'
  if (point !== null) return 'done'
  return [...image.brokers.keys()].some((id) => brokerTierLocation(image, id) !== '') ? 'backup' : 'expired'
}

/** Records an erasure, and forgets the oldest expired ones if there are too many. A repeated request has no effect. */
export function beginErasure({ state }: MachineContext, request: RequestOf<'beginErasure'>): Decision<Outcome> {
  const { id, erasure, isFromBucket } = request
  try {
    const recorded = state.table('erasure').get(id)
    if (recorded?.topicId === erasure.topicId) return { records: [], response: succeeded }
    if (recorded !== undefined) throw new Rejected(ErrorCode.INVALID_REQUEST, 'another erasure has this ID')
    if (isFromBucket && mayErase(state)) return { records: [rowRecord('erasure', id, erasure)], response: succeeded }
    checkErasure(state, erasure)
    return { records: [...makeRoom(state, erasure), rowRecord('erasure', id, erasure)], response: succeeded }
  } catch (error) {
    return { records: [], response: Rejected.outcome(error) }
  }
}

function checkErasure(image: ClusterImage, { topic, topicId, ends }: Erasure): void {
  const refusal = erasureRefusal(image, topic)
  if (refusal !== null) throw new Rejected(ErrorCode.POLICY_VIOLATION, refusal)
  const partitions = image.topics.get(topicId)?.partitions
  // A deposed leader does not know where its partition ends.
  if (partitions?.length !== ends.length || partitions.some(({ leaderEpoch }, at) => leaderEpoch !== ends[at]?.epoch))
    throw new Rejected(ErrorCode.LEADER_NOT_AVAILABLE, `the leaders of topic ${topic} are changing`)
}

function makeRoom(image: ClusterImage, added: Erasure): MetadataRecord[] {
  const entriesOf = ({ hashes, ends }: Erasure): number => ends.length + sum(hashes.map(({ values }) => values.length))
  const all = [...image.table('erasure').values(), added]
  const used = { erasures: all.length, entries: sum(all.map(entriesOf)) }
  const fits = (): boolean => used.erasures <= MAX_ERASURES && used.entries <= MAX_ENTRIES
  const records: MetadataRecord[] = []
  for (const [id, erasure] of fits() ? [] : erasuresIn(image, 'expired')) {
    records.push(rowRecord('erasure', id, null), rowRecord('erasureProgress', id, null))
    used.erasures--
    used.entries -= entriesOf(erasure)
    if (fits()) break
  }
  if (fits()) return records
  throw new Rejected(
    ErrorCode.POLICY_VIOLATION,
    `more than ${MAX_ERASURES} erasures, or ${MAX_ENTRIES} keys and partitions, would wait for brokers or for restore points to expire; see "millrace erase --status"`,
  )
}

/** Records what a broker has erased, and moves all erasures to the stages that they have reached. */
export function reportErasures({ state }: MachineContext, report: RequestOf<'reportErasures'>): Decision<Outcome> {
  const error = epochError(state.brokers.get(report.brokerId), report.brokerEpoch)
  if (error !== ErrorCode.NONE) return { records: [], response: { error, message: null } }
  const records = erasuresIn(state, 'logs', 'tiers', 'backup', 'done').flatMap(([id, erasure]) => {
    const before = erasureProgress(state, id)
    const reported = withReport(state, [id, erasure], report)
    const stage = reachedStage(state, erasure, reported)
    const isFinishing = (stage === 'done' || stage === 'expired') && before.finishedMs < 0
    const after = { ...reported, stage, finishedMs: isFinishing ? report.nowMs : before.finishedMs }
    return JSON.stringify(after) === JSON.stringify({ ...reported, ...before })
      ? []
      : [rowRecord('erasureProgress', id, after)]
  })
  return { records, response: succeeded }
}

function withReport(
  image: ClusterImage,
  [id, { topicId }]: readonly [Uuid, Erasure],
  { brokerId, brokerEpoch, logs, tiers, saved, point, expired }: RequestOf<'reportErasures'>,
): ErasureProgress {
  const progress = erasureProgress(image, id)
  if (progress.stage === 'logs' && logs !== null) {
    const others = progress.brokers.filter((other) => other.id !== brokerId)
    const brokers = logs.includes(id) ? [...others, { id: brokerId, epoch: brokerEpoch }] : others
    return { ...progress, brokers: brokers.toSorted((a, b) => a.id - b.id) }
  }
  if (progress.stage === 'tiers') {
    const clean = tiers.filter(
      (tier) => tier.id === id && image.partition(topicId, tier.partition)?.leaderEpoch === tier.leaderEpoch,
    )
    return { ...progress, tiers: [...new Set([...progress.tiers, ...clean.map(({ partition }) => partition)])] }
  }
  if (progress.stage === 'backup' && saved.includes(id)) return { ...progress, point }
  return progress.stage === 'done' && expired.includes(id) ? { ...progress, stage: 'expired' } : progress
}

/** Makes the leaders of an undeleted topic erase again, because its restore point may have the old tiered segments. */
export function reopenedErasures(image: ClusterImage, topicId: Uuid): MetadataRecord[] {
  return erasuresIn(image, 'tiers', 'backup', 'done')
    .filter(([, erasure]) => erasure.topicId === topicId)
    .map(([id]) =>
      rowRecord('erasureProgress', id, { ...BEGUN, stage: 'tiers', brokers: erasureProgress(image, id).brokers }),
    )
}
