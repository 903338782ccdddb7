/** What a worker reports to workers of other application versions. Earlier versions of this library do not send it. */
export interface RolloutData {
  /**
   * The oldest application version that assigns topics to tasks in the same way as this worker's version. See
   * `History`.
   */
  readonly sharesTasksFrom: number
  /** The number of tasks of each sub-topology. */
  readonly tasksOf: Readonly<Record<string, number>>
  /** Whether the worker has given up all of its tasks to a newer version, and accepts no more. */
  readonly hasYielded: boolean
}

/** What each worker reports to the others. */
export interface MemberData extends Partial<RolloutData> {
  /** The URL at which other processes can reach the worker. */
  readonly address: string
  /** The URL at which the worker answers the queries of the others, if it does. */
  readonly peer?: string | undefined
  /** The application version. 0 for workers of earlier versions of this library. */
  readonly version: number
  /** The worker's host name and state directory. Workers with the same value share their local state. */
  readonly directory: string
  /** An ID that changes each time the worker starts. Earlier releases do not send it. */
  readonly start?: string
  /** Whether the worker can read merged inputs. Releases before 0.5 would misread their commits. */
  readonly canMerge?: boolean
  /** For each task, the number of changes applied to the worker's copy of the state. */
  readonly copies: Readonly<Record<string, number>>
}

export interface Member extends MemberData {
  readonly id: string
  readonly tasks: readonly string[]
}

/**
 * The limits for treating a copy of a task's state as caught up. The copy may lag by 10,000 changelog records (as in
 * Kafka Streams) or by 1%, whichever is more.
 */
const MAX_LAG_RECORDS = 10_000
const MAX_LAG_SHARE = 0.01

/**
 * The cost of assigning a task to a worker that runs the wrong application version. It is higher than any cost for
 * lagging state.
 */
const OTHER_VERSION = 3

/**
 * Returns the cost of assigning a task to a worker. `WorkGroup` uses the costs to place the tasks.
 *
 * If standbys are enabled, a running task moves only to a worker whose copy of the state is caught up. If they are
 * disabled, no other worker ever has such a copy, so the task may move without one.
 *
 * During a rolling upgrade, a running task stays on workers of the application version that is running it. An
 * unassigned task goes to a worker of the newest version.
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
 * Assigns standby replicas to workers. The result is deterministic, so each worker computes it without coordination. An
 * existing standby moves only if its worker has more than a fair share of the load. A new worker thus first receives
 * standbys, and takes over their tasks once it has caught up.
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
