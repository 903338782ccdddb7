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
 * If more brokers than this leave, each record lists only the brokers in its own partitions' ISRs. That keeps the list
 * short, because the leave rule searches it once per replica.
 */
const FEW_BROKERS = 8
/**
 * When brokers leave one range of topics at a time, each range spans this many parts of the split decision. Smaller
 * ranges would need more records.
 */
const RANGE_PARTS = 5

/**
 * Removes brokers from leaderships and ISRs all at once, so that leadership never moves between two departing brokers.
 * `gone` holds their new states. In a split decision, each part is one `brokersLeave` record, plus explicit changes
 * where the leave rule gives the wrong result.
 */
export function* removeFromIsrs(context: MachineContext, gone: readonly BrokerImage[]): PartSteps {
  const { state, config, splitter } = context
  const decider = new PartitionDecider(state, config.properties, { brokers: gone })
  const minIsr = effectiveMinIsr(new Map(), state.configs({ kind: 'broker', name: '' }))
  const leaving = { gone: new Set(gone.map(({ id }) => id)), minIsr }
  // Use ranges only if at most half the brokers leave. Otherwise most partitions would be covered by several records,
  // and their exceptions would flood the log.
  if (splitter.splits && gone.length > FEW_BROKERS && 2 * gone.length <= state.brokers.size)
    return yield* leaveByRanges(context, leaving, decider)
  const done = new Set<number>()
  const decide = (partition: PartitionImage): MetadataRecord | null =>
    partition.replicas.some((id) => done.has(id)) ? null : decider.change(partition, {})
  let open: MetadataRecord[] = []
  for (const { id } of gone) {
    if (splitter.splits) {
      // End the open part first, because the leave rule must see the changes made for earlier brokers.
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
        // End the part before reading the next partition, because the part's records for another broker may change that
        // partition.
        yield* splitter.endPart(partRecords(runs.splice(0)))
        run = null
      }
      done.add(brokerId)
    }
  }
  return partRecords(runs)
}

/**
 * Returns a part's records with the explicit changes last. Such a change may complete a reassignment, which alters the
 * partitions that a rule record would cover.
 */
function partRecords(runs: readonly LeaveRun[]): MetadataRecord[] {
  return [...runs.flatMap((run) => run.ruleRecord() ?? []), ...runs.flatMap(({ explicit }) => explicit)]
}

/** Emits one part per run of a broker's consecutive partitions. It holds only one partition object at a time. */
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

/** Whether both changes lead to the same state. The type makes this fail to compile if the record gains a field. */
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
