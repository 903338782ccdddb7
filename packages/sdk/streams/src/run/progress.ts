import type { NewOffset } from '@millrace/client'
import type { History } from '../graph/history.ts'
import type { Part } from '../graph/topology.ts'
import type { ChannelTimes } from '../task/event-time.ts'
import type { TaskCommit } from '../task/task-options.ts'
import type { InputPlace } from './input.ts'
import { type Committed, type CommittedLives, committedLives } from './lives.ts'
import { aboutIn, type ChangelogHashes, metadataOf, timesIn, wasSet } from './offset-metadata.ts'

/** Where a task resumes. */
export interface Progress extends CommittedLives {
  readonly offsets: readonly InputPlace[]
  readonly times: TaskCommit['times']
  /** The IDs of its input topics. */
  readonly topicIds: Readonly<Record<string, string>>
  /** By input topic. */
  readonly changelogs?: Readonly<Record<string, ChangelogHashes | undefined>>
  /** The application version that runs the task. */
  readonly version?: number
  readonly committed: Committed
  /** Whether the group lacks a commit of the task for one of its inputs, or the processed offsets lack its copy. */
  readonly lacksCommit?: boolean
  /** The time of the last commit, in milliseconds since 1970; null if an earlier version made it. */
  readonly committedAt: number | null
  /**
   * Topics that may have lost tombstones which their tables have not seen, such as recreated topics. Each commit records this until the tables have been
   * compared with them, because the task can stop before that.
   */
  readonly unchecked: readonly string[]
}

/** The offsets to commit. Their metadata has the watermark of each source, so that a late record is late for the next worker, too. */
export function committable(
  { sources }: Part,
  progress: Pick<Progress, 'offsets' | 'times'> &
    Partial<Pick<Progress, 'topicIds' | 'lives' | 'unchecked' | 'version' | 'changelogs'>>,
): NewOffset[] {
  const { offsets, times, topicIds = {}, lives, unchecked = [], version } = progress
  const at = Date.now()
  return offsets.map(({ topic, partition, offset }) => {
    const own = sources.filter((source) => source.topic === topic).map(({ name }) => [name, times[name] ?? {}] as const)
    const metadata = metadataOf(own, {
      id: topicIds[topic],
      version,
      offset,
      changelogs: progress.changelogs?.[topic],
      // Stored with each topic, because the next application version may read only one of them.
      ...(lives ? { at, lives } : {}),
      ...(unchecked.includes(topic) ? { isUnchecked: true } : {}),
    })
    return { topic, partition, offset, metadata }
  })
}

/** What the offsets of a group record about a task, apart from where it resumes. */
export function committedState(
  part: Part,
  partition: number,
  committed: readonly NewOffset[],
  since: History['since'] = {},
): Pick<Progress, 'times' | 'committed' | 'committedAt'> & CommittedLives {
  const here = committed.filter((one) => one.partition === partition)
  const own = here.filter((one) => part.sources.some(({ topic }) => topic === one.topic))
  const ats = own.flatMap((one) => aboutIn(one).at ?? [])
  return {
    ...committedLives(part, here, since),
    times: Object.fromEntries(own.flatMap((one) => timesOfSources(part, one))),
    committedAt: ats.length === 0 ? null : Math.max(...ats),
    committed: own.length > 0 ? (own.every(wasSet) ? 'set' : 'own') : committed.length > 0 ? 'others' : 'none',
  }
}

/** The sources of a topic are numbered, so their names change when a new version adds or removes one. Such a source gets the lowest watermark of the topic. */
function timesOfSources({ sources }: Part, committed: NewOffset): (readonly [string, ChannelTimes])[] {
  const all = new Map(timesIn(committed))
  const watermark = (times: ChannelTimes): number => times['']?.[0] ?? Number.MAX_SAFE_INTEGER
  const [earliest] = [...all.values()].toSorted((a, b) => watermark(a) - watermark(b))
  if (earliest === undefined) return []
  return sources.flatMap(({ name, topic }) =>
    topic === committed.topic ? [[name, all.get(name) ?? earliest] as const] : [],
  )
}
