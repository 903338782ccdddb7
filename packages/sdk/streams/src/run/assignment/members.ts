import type { WorkGroupMember, WorkPart } from '@millrace/client'
import { costOfMove, type Member, type MemberData, assignStandbys, type RolloutData } from './placement.ts'
import type { World } from '../world.ts'

export interface MembersOptions {
  readonly world: World
  readonly address: string
  readonly peer?: string | undefined
  /** The application version. */
  readonly version: number
  readonly rollout: () => RolloutData
  readonly directory: string
  readonly standbys: number
  readonly stateful: () => readonly string[]
  /** Returns, for each task, the number of changes applied to this worker's copy of the state. */
  readonly copies: () => Readonly<Record<string, number>>
}

/** The wire format of `MemberData`, in which `directory` is called `folder`. */
type SentData = Omit<MemberData, 'directory'> & {
  readonly folder: string
}

/** The name of a task: the first topic that it reads, and the partition. */
export function taskName({ work, part }: WorkPart): string {
  return `${work}-${part}`
}

/** Tracks the other workers of the group, and builds the data that this worker sends them. */
export class Members {
  private readonly options: MembersOptions
  private readonly directory: string
  private readonly start: string
  private all: readonly Member[] = []
  private ownId = ''
  /** The previous owner of each task that is being reassigned. */
  private readonly moving = new Map<string, Member>()
  /**
   * A cache of the members' parsed metadata. Without it, the metadata would be parsed again for every task that is
   * assigned.
   */
  private readonly decoded = new Map<string, MemberData>()

  constructor(options: MembersOptions) {
    this.options = options
    this.directory = options.world.disk.identify(options.directory)
    this.start = options.world.uuid()
  }

  /** Returns the member data that this worker sends to the other workers. */
  data(): string {
    const { address, peer, version, copies, rollout } = this.options
    const data: SentData = {
      address,
      peer,
      version,
      folder: this.directory,
      start: this.start,
      canMerge: true,
      copies: copies(),
      ...rollout(),
    }
    return JSON.stringify(data)
  }

  /** Returns the cost of assigning a task to a member. Only the group leader calls this. */
  costOf(part: WorkPart, data: string, all: readonly string[]): number {
    const members = all.map((encoded) => this.decode(encoded))
    const task = taskName(part)
    const last = this.ownerOf(task) ?? this.moving.get(task)
    // Check whether the task's last owner is still in the group. A worker that has restarted does not count as the same
    // owner, because it may now run a different application version.
    const isHere = members.some(
      (member) =>
        member.directory === last?.directory && member.address === last.address && member.start === last.start,
    )
    const owner = isHere ? last : undefined
    return costOfMove(task, this.decode(data), { members, owner, standbys: this.options.standbys })
  }

  /** Called when the group has assigned the tasks. Returns all workers. */
  assigned(members: readonly WorkGroupMember[], ownId: string): readonly Member[] {
    this.decoded.clear()
    this.ownId = ownId
    const before = this.all
    this.all = members
      .map(({ memberId: id, data, parts }) => ({ ...this.decode(data), id, tasks: parts.map(taskName) }))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    for (const member of before) for (const task of member.tasks) this.moving.set(task, member)
    for (const { tasks } of this.all) for (const task of tasks) this.moving.delete(task)
    return this.all
  }

  /**
   * Returns the tasks for which this worker should keep a standby. `present` lists its current standbys. A current
   * standby is never dropped while its task is being reassigned and has no owner.
   */
  standbys(present: readonly string[]): ReadonlySet<string> {
    const stateful = this.options.stateful()
    const known = new Set(stateful)
    const members = this.all.map((member) => ({ ...member, tasks: member.tasks.filter((task) => known.has(task)) }))
    const standbyAssignment = assignStandbys(stateful, members, this.options.standbys).get(this.ownId) ?? []
    const moving = present.filter((task) => this.ownerOf(task) === undefined)
    return new Set([...standbyAssignment, ...moving])
  }

  /**
   * Whether the task's owner has at least two more tasks than this worker. Called when this worker's standby for the
   * task has caught up, to decide whether to take the task over.
   */
  hasTooMany(task: string): boolean {
    const own = this.all.find(({ id }) => id === this.ownId)
    return (this.ownerOf(task)?.tasks.length ?? 0) >= (own?.tasks.length ?? Infinity) + 2
  }

  get allCanMerge(): boolean {
    return this.all.every(({ canMerge }) => canMerge === true)
  }

  /** The address of the worker that owns a task; null while it is unassigned. */
  addressOf(task: string): string | null {
    return this.ownerOf(task)?.address ?? null
  }

  /** Where the owner of a task answers queries. It is undefined without an owner, or if that answers none. */
  peerOf(task: string): string | undefined {
    return this.ownerOf(task)?.peer
  }

  /**
   * Whether this worker is in the group. False before the first assignment, and after losing membership until the
   * worker rejoins.
   */
  get isJoined(): boolean {
    return this.all.length > 0
  }

  /** This worker's member ID, or null while it is not in the group. */
  get id(): string | null {
    return this.isJoined ? this.ownId : null
  }

  /** Whether the group has assigned a task to this worker, which may not have started it yet. */
  isOwn(task: string): boolean {
    return this.ownerOf(task)?.id === this.ownId
  }

  private ownerOf(task: string): Member | undefined {
    return this.all.find(({ tasks }) => tasks.includes(task))
  }

  private decode(data: string): MemberData {
    let found = this.decoded.get(data)
    // Workers of the first release send no data.
    if (found === undefined) {
      const { folder: directory = data, ...sent } = JSON.parse(data || '{}') as Partial<SentData>
      found = { address: '', version: 0, directory, copies: {}, ...sent }
      this.decoded.set(data, found)
    }
    return found
  }
}
