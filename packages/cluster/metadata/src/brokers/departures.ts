import { isSameList } from '@millrace/base'
import type { BrokerImage, PartitionImage } from '../image/image.ts'
import { leaveByRule1 } from '../partitions/leave-rule.ts'
import type { MachineContext } from '../context.ts'
import { PartitionDecider } from '../partitions/partition-decider.ts'
import type { PartSteps } from '../split-decision.ts'
import type { MetadataRecord, RecordValue } from '../records/records.ts'
import { effectiveMinIsr } from '../configs/settings.ts'

type Change = RecordValue<'partitionChange'>

interface BrokerLeaving {
  readonly gone: ReadonlySet<number>
  readonly minIsr: number
  readonly brokerId: number
}

/**
 * If at most this many brokers leave together, every `brokersLeave` record lists all of them. If more leave, each
 * record lists only the departing brokers in its own partitions' ISRs. The list must stay short, because replay
 * searches it once per replica.
 */
const FEW_BROKERS = 8
/**
 * Each topic range in `leaveByRanges` has about enough partitions to fill this many log entries. Smaller ranges would
 * need more records.
 */
const RANGE_PARTS = 5

/**
 * Removes several brokers from leaderships and ISRs together, so that leadership never moves from one departing broker
 * to another. `gone` holds the brokers' new states.
 *
 * If the decision is split across several log entries (parts), it uses compact `brokersLeave` records. Every node
 * expands these into partition changes with `leaveByRule1`. A partition gets its own record only if that function gives
 * the wrong result.
 */
export function* removeFromIsrs(context: MachineContext, gone: readonly BrokerImage[]): PartSteps {
  const { state, config, splitter } = context
  const decider = new PartitionDecider(state, config.properties, { brokers: gone })
  const minIsr = effectiveMinIsr(new Map(), state.configs({ kind: 'broker', name: '' }))
  const leaving = { gone: new Set(gone.map(({ id }) => id)), minIsr }
  // Do not use `leaveByRanges` if more than half the brokers leave. Most partitions would then be covered by several
  // `brokersLeave` records, and those records' lists of partitions to skip (`except`) would flood the log.
  if (splitter.splits && gone.length > FEW_BROKERS && 2 * gone.length <= state.brokers.size)
    return yield* leaveByRanges(context, leaving, decider)
  const done = new Set<number>()
  const decide = (partition: PartitionImage): MetadataRecord | null =>
    partition.replicas.some((id) => done.has(id)) ? null : decider.change(partition, {})
  let open: MetadataRecord[] = []
  for (const { id } of gone) {
    if (splitter.splits) {
      // Write the pending records first, because `leaveByRule1` must see the changes made for earlier brokers.
      if (done.size > 0) open = yield* splitter.endPart(open)
      open = yield* leaveInParts(context, { ...leaving, brokerId: id }, decide)
    } else open = yield* splitter.each(state.partitionsOf(id), decide, open)
    done.add(id)
  }
  return open
}

/**
 * Removes all departing brokers from one range of topics at a time. Going broker by broker would make every node scan
 * the whole image once per broker, with a CPU cache miss at each partition.
 */
function* leaveByRanges(
  { state, splitter }: MachineContext,
  { gone, minIsr }: Omit<BrokerLeaving, 'brokerId'>,
  decider: PartitionDecider,
): PartSteps {
  const runs: LeaveRun[] = []
  for (const range of state.topicRanges(RANGE_PARTS * splitter.size)) {
    const done = new Set<number>()
    for (const brokerId of gone) {
      let run: LeaveRun | null = null
      for (const partition of state.partitionsOf(brokerId).within(range)) {
        if (run === null) runs.push((run = new LeaveRun({ gone, minIsr, brokerId }, partition)))
        run.add(partition, partition.replicas.some((id) => done.has(id)) ? null : decider.change(partition, {}))
        splitter.visited++
        if (!splitter.isFull) continue
        // Write the pending records before reading the next partition, because a record for an earlier broker may
        // change that partition.
        yield* splitter.endPart(partRecords(runs.splice(0)))
        run = null
      }
      done.add(brokerId)
    }
  }
  return partRecords(runs)
}

/**
 * Returns the records of one log entry: first the `brokersLeave` records, then the explicit partition changes. The
 * order matters, because `brokersLeave` identifies partitions by their position in a broker's partition list. An
 * explicit change can shift those positions, by completing a reassignment that takes a partition off the broker.
 */
function partRecords(runs: readonly LeaveRun[]): MetadataRecord[] {
  return [...runs.flatMap((run) => run.ruleRecord() ?? []), ...runs.flatMap(({ explicit }) => explicit)]
}

/**
 * Removes one broker from its partitions, writing one log entry for every `splitter.size` partitions. Only one
 * partition object is held in memory at a time.
 */
function* leaveInParts(
  { state, splitter }: MachineContext,
  leaving: BrokerLeaving,
  decide: (partition: PartitionImage) => MetadataRecord | null,
): PartSteps {
  let run: LeaveRun | null = null
  for (const partition of state.partitionsOf(leaving.brokerId)) {
    if (run !== null && run.count >= splitter.size) {
      yield* splitter.endPart(partRecords([run]))
      run = null
    }
    run ??= new LeaveRun(leaving, partition)
    splitter.visited++
    run.add(partition, decide(partition))
  }
  return run === null ? [] : partRecords([run])
}

/** Builds the records for consecutive partitions of one broker. */
class LeaveRun {
  count = 0
  private matches = 0
  readonly explicit: MetadataRecord[] = []
  private readonly except: number[] = []
  private readonly leaving: { readonly brokers: number[]; readonly minIsr: number; readonly brokerId: number }
  private readonly gone: ReadonlySet<number>
  private readonly first: PartitionImage

  constructor({ gone, minIsr, brokerId }: BrokerLeaving, first: PartitionImage) {
    const areFew = gone.size <= FEW_BROKERS
    this.leaving = { brokers: areFew ? [...gone] : [], minIsr, brokerId }
    this.gone = gone
    this.first = first
  }

  add(partition: PartitionImage, decided: MetadataRecord | null): void {
    const { brokers } = this.leaving
    for (const id of partition.isr) if (this.gone.has(id) && !brokers.includes(id)) brokers.push(id)
    const ruled = leaveByRule1(partition, this.leaving)
    if (decided !== null && ruled !== null && isSameChange(partition, decided.value as Change, ruled)) this.matches++
    else {
      if (ruled !== null) this.except.push(this.count)
      if (decided !== null) this.explicit.push(decided)
    }
    this.count++
  }

  ruleRecord(): MetadataRecord | null {
    if (this.matches === 0) return null
    const { leaving, count, except } = this
    const { topicId, partition } = this.first
    return { name: 'brokersLeave', value: { ...leaving, topicId, partition, count, except } }
  }
}

/**
 * Whether both changes lead to the same partition state. The type of `same` forces a compile error if a field is added
 * to the record but not compared here.
 */
function isSameChange(old: PartitionImage, a: Change, b: Change): boolean {
  const same: Record<Exclude<keyof Change, 'topicId' | 'partition'>, boolean> = {
    leader: a.leader === b.leader,
    leaderEpoch: a.leaderEpoch === b.leaderEpoch,
    partitionEpoch: a.partitionEpoch === b.partitionEpoch,
    leaderRecovery: a.leaderRecovery === b.leaderRecovery,
    isr: isSameList(a.isr ?? old.isr, b.isr ?? old.isr),
    elr: isSameList(a.elr ?? old.elr, b.elr ?? old.elr),
    lastKnownElr: isSameList(a.lastKnownElr ?? old.lastKnownElr, b.lastKnownElr ?? old.lastKnownElr),
    directories: a.directories === b.directories,
    replicas: a.replicas === b.replicas,
    addingReplicas: a.addingReplicas === b.addingReplicas,
    removingReplicas: a.removingReplicas === b.removingReplicas,
    lastNonIsrElectionEpoch: a.lastNonIsrElectionEpoch === b.lastNonIsrElectionEpoch,
    lostFromEpoch: a.lostFromEpoch === b.lostFromEpoch,
    lostToEpoch: a.lostToEpoch === b.lostToEpoch,
    keptEpochs: isSameList(a.keptEpochs, b.keptEpochs),
    staleLeaderEpoch: a.staleLeaderEpoch === b.staleLeaderEpoch,
    uncompared: isSameList(a.uncompared, b.uncompared),
    rebuilding: isSameList(a.rebuilding, b.rebuilding),
  }
  for (const field in same) if (!same[field as keyof typeof same]) return false
  return true
}
