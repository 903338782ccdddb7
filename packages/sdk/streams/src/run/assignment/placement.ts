/** What a worker reports to workers of other application versions. Earlier versions of this library do not send it. */
export interface RolloutData {
  /** As in `History`. */
  readonly sharesTasksFrom: number
  /** By sub-topology: the number of its tasks. */
  readonly tasksOf: Readonly<Record<string, number>>
  /** Whether it has stopped all of its tasks for a newer version, and accepts no more. */
  readonly hasYielded: boolean
}

/** What each worker reports to the others. */
export interface MemberData extends Partial<RolloutData> {
  /** Where other processes reach it. */
  readonly address: string
  /** The application version. 0 for workers of earlier versions of this library. */
  readonly version: number
  /** Its state directory, with the host name. Workers with the same directory share the copies in it. */
  readonly directory: string
  /** Changes with each start. Missing in earlier versions of this library. */
  readonly start?: string
  /** By task: how many changes its copy has applied. */
  readonly copies: Readonly<Record<string, number>>
}

export interface Member extends MemberData {
  readonly id: string
  /** The tasks that it runs. */
  readonly tasks: readonly string[]
}

/** A copy that lags no more than this is caught up: as many changes as in Kafka Streams, or 1% of all. */
const MAX_LAG_RECORDS = 10_000
const MAX_LAG_SHARE = 0.01

/** More than the cost of any lag. */
const OTHER_VERSION = 3

/**
 * The cost for a worker to take over a task, for `WorkGroup`. With standbys, a running task moves only to a worker with a caught-up copy. Without them no
 * worker would ever have one, so it moves anyway. During a rolling upgrade, a running task stays with its version, and an unassigned one goes to the
 * newest.
 */
export function costOfMove(
  task: string,
  { directory, version }: Pick<MemberData, 'directory' | 'version'>,
  { members, owner, standbys }: { members: readonly MemberData[]; owner?: MemberData | undefined; standbys: number },
): number {
  if (members.some((member) => member.version > version) && owner?.version !== version) return OTHER_VERSION
  if (owner !== undefined && owner.version !== version) return 1
  const changes = (all: readonly MemberData[]): number => Math.max(-1, ...all.map(({ copies }) => copies[task] ?? -1))
  const newest = Math.max(0, changes(members))
  const own = changes(members.filter((member) => member.directory === directory))
  const lag = newest - Math.max(0, own)
  if (lag <= Math.max(MAX_LAG_RECORDS, newest * MAX_LAG_SHARE)) return own < 0 ? 0.25 : 0
  const share = lag / newest
  return standbys === 0 ? 0.5 + share / 4 : 1 + share
}

/**
 * Assigns the standby replicas. It is deterministic, so the workers need no coordination. A standby stays where it is, unless
 * its worker has more than its share: that is how a new worker gets standbys, and then the tasks.
 */
export function assignStandbys(
  tasks: readonly string[],
  members: readonly Member[],
  standbys: number,
): ReadonlyMap<string, readonly string[]> {
  const assignment = new Map(members.map(({ id }) => [id, [] as string[]]))
  const loadOf = ({ id, tasks: own }: Member): number => own.length + (assignment.get(id)?.length ?? 0)
  const share = Math.ceil((tasks.length * (1 + standbys)) / members.length)
  for (const task of tasks) {
    const owner = members.find((member) => member.tasks.includes(task))
    if (owner === undefined) continue
    const directories = new Set([owner.directory])
    for (let number = 0; number < standbys; number++) {
      const free = members
        .filter(({ directory }) => !directories.has(directory))
        .toSorted((a, b) => loadOf(a) - loadOf(b))
      const copied = free
        .filter((member) => member.copies[task] !== undefined && loadOf(member) < share)
        .toSorted((a, b) => (b.copies[task] ?? 0) - (a.copies[task] ?? 0))
      const chosen = copied[0] ?? free[0]
      if (chosen === undefined) break
      directories.add(chosen.directory)
      assignment.get(chosen.id)?.push(task)
    }
  }
  return assignment
}
