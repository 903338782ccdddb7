import type { Uuid } from '@millrace/base'
import { type PartitionCondition, type PartitionImage, UNASSIGNED } from './image.ts'
import { isReassigning } from '../placement/reassignment.ts'
import { SortedKeys } from './sorted-keys.ts'

/**
 * A broker's role in a partition. `replica`: the broker hosts a replica. `preferred`: the broker is the preferred
 * leader. `displaced`: the broker is the preferred leader, but another broker leads.
 */
export type BrokerRole = 'replica' | 'preferred' | 'displaced'

const ROLES: readonly BrokerRole[] = ['replica', 'preferred', 'displaced']

const CONDITIONS: readonly PartitionCondition[] = ['leaderless', 'displaced', 'reassigning', 'withElr']

/** One bit for each of the `CONDITIONS` that holds. */
function conditionBits(partition: PartitionImage | null): number {
  if (partition === null) return 0
  const { leader, elr } = partition
  return (
    (leader === -1 ? 1 : 0) |
    (isDisplaced(partition) ? 2 : 0) |
    (isReassigning(partition) ? 4 : 0) |
    (elr.length > 0 ? 8 : 0)
  )
}

const NO_DIRECTORIES: readonly Uuid[] = []
const NO_BROKERS: readonly number[] = []

/** The keys of the partitions by broker and by condition, so that no decision has to visit all partitions. */
export class ReplicaIndex {
  private readonly byRole: Readonly<Record<BrokerRole, KeySets<number>>> = {
    replica: new KeySets(),
    preferred: new KeySets(),
    displaced: new KeySets(),
  }
  private readonly directoryCounts = new Map<Uuid, number>()
  private readonly byCondition = new KeySets<PartitionCondition>()

  /**
   * Updates the index for a changed partition. `old` is null if it was created, and `next` is null if it was deleted.
   */
  update(key: number, old: PartitionImage | null, next: PartitionImage | null): void {
    const { replica, preferred, displaced } = this.byRole
    const before = old?.replicas ?? NO_BROKERS
    const after = next?.replicas ?? NO_BROKERS
    if (before !== after) {
      for (const broker of before) if (!after.includes(broker)) replica.move(key, broker, undefined)
      for (const broker of after) if (!before.includes(broker)) replica.move(key, undefined, broker)
      preferred.move(key, before[0], after[0])
    }
    this.recountDirectories(old?.directories ?? NO_DIRECTORIES, next?.directories ?? NO_DIRECTORIES)
    displaced.move(key, displacedBroker(old), displacedBroker(next))
    const held = conditionBits(old)
    const holds = conditionBits(next)
    if (held === holds) return
    CONDITIONS.forEach((name, bit) =>
      this.byCondition.move(key, (held >> bit) & 1 ? name : undefined, (holds >> bit) & 1 ? name : undefined),
    )
  }

  private recountDirectories(before: readonly Uuid[], after: readonly Uuid[]): void {
    if (before === after) return
    for (const id of after) this.countDirectory(id, 1)
    for (const id of before) this.countDirectory(id, -1)
  }

  private countDirectory(id: Uuid, change: number): void {
    if (id === UNASSIGNED) return
    const count = this.replicasIn(id) + change
    if (count === 0) this.directoryCounts.delete(id)
    else this.directoryCounts.set(id, count)
  }

  /** Deletes partitions with consecutive keys, updating each set only once. */
  deleteRange(from: number, partitions: readonly PartitionImage[]): void {
    const to = from + partitions.length
    for (const role of ROLES) this.byRole[role].deleteRange(from, to)
    this.byCondition.deleteRange(from, to)
    for (const { directories } of partitions) this.recountDirectories(directories, NO_DIRECTORIES)
  }

  ofBroker(role: BrokerRole, broker: number): SortedKeys | undefined {
    return this.byRole[role].get(broker)
  }

  ofCondition(condition: PartitionCondition): SortedKeys | undefined {
    return this.byCondition.get(condition)
  }

  replicasIn(directory: Uuid): number {
    return this.directoryCounts.get(directory) ?? 0
  }

  replicasOn(broker: number): number {
    return this.ofBroker('replica', broker)?.size ?? 0
  }

  /** The number of partitions whose preferred leader, the first replica, is this broker. */
  preferredOn(broker: number): number {
    return this.ofBroker('preferred', broker)?.size ?? 0
  }

  clone(): ReplicaIndex {
    const copy = new ReplicaIndex()
    for (const role of ROLES) copy.byRole[role].copyFrom(this.byRole[role])
    copy.byCondition.copyFrom(this.byCondition)
    for (const [id, count] of this.directoryCounts) copy.directoryCounts.set(id, count)
    return copy
  }
}

/** Sets of partition keys by name. A set is removed when it becomes empty. */
class KeySets<Name> extends Map<Name, SortedKeys> {
  move(key: number, from: Name | undefined, to: Name | undefined): void {
    if (from === to) return
    if (from !== undefined) this.deleteFrom(from, key, key + 1)
    if (to === undefined) return
    let keys = this.get(to)
    if (keys === undefined) this.set(to, (keys = new SortedKeys()))
    keys.add(key)
  }

  deleteRange(from: number, to: number): void {
    for (const name of this.keys()) this.deleteFrom(name, from, to)
  }

  copyFrom(other: KeySets<Name>): void {
    for (const [name, keys] of other) this.set(name, keys.clone())
  }

  private deleteFrom(name: Name, from: number, to: number): void {
    const keys = this.get(name)
    keys?.deleteRange(from, to)
    if (keys?.size === 0) this.delete(name)
  }
}

function isDisplaced({ leader, replicas }: PartitionImage): boolean {
  return leader !== -1 && leader !== replicas[0]
}

function displacedBroker(partition: PartitionImage | null): number | undefined {
  return partition !== null && isDisplaced(partition) ? partition.replicas[0] : undefined
}
