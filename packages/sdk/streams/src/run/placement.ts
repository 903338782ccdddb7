import type { RolloutData } from './rollout.ts'

/** What each worker tells the others. */
export interface MemberData extends Partial<RolloutData> {
  /** Where other processes reach it. */
  readonly address: string
  /** Of the program. Workers of earlier versions of this library have 0. */
  readonly version: number
  /** The folder of its state, with the name of the machine. Workers with the same folder share the copies in it. */
  readonly folder: string
  /** Another one after each start. Missing in earlier versions of this library. */
  readonly start?: string
  /** By task: how many changes its copy has had. */
  readonly copies: Readonly<Record<string, number>>
}

export interface Member extends MemberData {
  readonly id: string
  /** The tasks that it runs. */
  readonly tasks: readonly string[]
}

/** A copy that lacks no more than this is nearly complete: as many changes as in Kafka Streams, or a hundredth of all. */
const LACKS_RECORDS = 10_000
const LACKS_SHARE = 0.01

/** More than for any copy that a worker lacks. */
const OTHER_VERSION = 3

/**
 * What it costs a worker to take over a task, for `WorkGroup`. With standbys, a task that runs moves only to a worker with a nearly complete copy. Without them nobody
 * would ever have one, so it moves anyway. While a new version of the program replaces another one, a task that runs stays with its version, and one that nobody has goes to the
 * newest.
 */
export function costOfMove(
  task: string,
  { folder, version }: Pick<MemberData, 'folder' | 'version'>,
  {
    members,
    owner,
    standbys,
  }: {
    readonly members: readonly MemberData[]
    /** The worker that has the task now. */
    readonly owner?: Pick<MemberData, 'version'> | undefined
    readonly standbys: number
  },
): number {
  if (members.some((member) => member.version > version) && owner?.version !== version) return OTHER_VERSION
  if (owner !== undefined && owner.version !== version) return 1
  const changes = (all: readonly MemberData[]): number => Math.max(-1, ...all.map(({ copies }) => copies[task] ?? -1))
  const newest = Math.max(0, changes(members))
  const own = changes(members.filter((member) => member.folder === folder))
  const lacks = newest - Math.max(0, own)
  if (lacks <= Math.max(LACKS_RECORDS, newest * LACKS_SHARE)) return own < 0 ? 0.25 : 0
  const share = lacks / newest
  return standbys === 0 ? 0.5 + share / 4 : 1 + share
}

/**
 * Decides which workers keep copies of which tasks. All workers get the same answer for the same members, so they need not agree. A copy stays where it is, unless
 * its worker has more than its share: a new worker gets copies that way, and then the tasks.
 */
export function placeStandbys(
  tasks: readonly string[],
  members: readonly Member[],
  standbys: number,
): ReadonlyMap<string, readonly string[]> {
  const placed = new Map(members.map(({ id }) => [id, [] as string[]]))
  const loadOf = ({ id, tasks: own }: Member): number => own.length + (placed.get(id)?.length ?? 0)
  const share = Math.ceil((tasks.length * (1 + standbys)) / members.length)
  for (const task of tasks) {
    const owner = members.find((member) => member.tasks.includes(task))
    if (owner === undefined) continue
    const folders = new Set([owner.folder])
    for (let number = 0; number < standbys; number++) {
      const free = members.filter(({ folder }) => !folders.has(folder)).toSorted((a, b) => loadOf(a) - loadOf(b))
      const copied = free
        .filter((member) => member.copies[task] !== undefined && loadOf(member) < share)
        .toSorted((a, b) => (b.copies[task] ?? 0) - (a.copies[task] ?? 0))
      const chosen = copied[0] ?? free[0]
      if (chosen === undefined) break
      folders.add(chosen.folder)
      placed.get(chosen.id)?.push(task)
    }
  }
  return placed
}
