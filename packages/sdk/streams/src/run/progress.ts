import { MillraceError } from '@millrace/base'
import type { Assignment, Client, NewOffset, TopicMetadata } from '@millrace/client'
import type { History } from '../graph/history.ts'
import { changelogOf, type Part } from '../graph/topology.ts'
import type { ChannelTimes } from '../task/event-time.ts'
import type { TaskCommit } from '../task/task-options.ts'
import type { InputPlace } from './input.ts'
import { type Committed, type CommittedLives, committedLives } from './lives.ts'
import { aboutIn, type ChangelogHashes, metadataOf, timesIn, wasSet } from './offset-metadata.ts'
import type { ProcessedOffsets } from './processed-offsets.ts'
import type { State } from './state.ts'
import type { TopicOrigins } from './topic-origins.ts'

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
  /** Whether the group lacks a commit of the task for one of its inputs, or `ProcessedOffsets` lacks its copy. */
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

type Offsets = State['position']['offsets']

const SET_OFFSETS =
  'Set the offsets of the group to where the application should resume, for example with admin.groups.alterOffsets.'

export interface Finding {
  readonly client: Client
  readonly group: string
  readonly part: Part
  readonly partition: number
  readonly state: State
  readonly onOutOfRange: 'fail' | 'earliest' | 'latest'
  /** The offsets of the group. */
  readonly all: readonly NewOffset[]
  readonly since: History['since']
  readonly processed: ProcessedOffsets
  readonly origins: TopicOrigins
}

/**
 * Finds where a task resumes: at the offsets of its group. If they have expired, because the application did not run for a long time, those in the
 * state are used. A task with neither starts from the earliest records. Rejects if records would be counted twice.
 */
export async function findProgress(finding: Finding): Promise<Progress> {
  const { client, part, partition, state, since, processed } = finding
  const internal = await internalTopics(finding)
  const all = await translatedOffsets(finding, internal)
  const committed = all.filter((one) => one.partition === partition)
  const isKnown = part.sources.some(({ topic }) => committed.some((one) => one.topic === topic))
  // Other tasks may have started and committed already. Only the changelog of an added step can hold the state of another step.
  const mayHaveRun =
    committed.length === 0 ||
    Object.keys(state.position.changelogs).length > 0 ||
    part.steps.some(({ name, stores }) => stores.length > 0 && since[name] === undefined)
  const inState = !isKnown && mayHaveRun ? await offsetsInState(finding, internal) : state.position.offsets
  const isLost = (topic: string): boolean => committed.every((one) => one.topic !== topic || wasSet(one))
  const offsets: InputPlace[] = []
  const topicIds = Object.fromEntries(Array.from(internal.values(), (one) => [one.name, one.topicId]))
  const unchecked: string[] = []
  for (const topic of new Set(part.sources.map((source) => source.topic))) {
    const { partitions, topicId } = internal.get(topic) ?? (await client.admin.describeTopic(topic))
    // Inputs of a sub-topology that are not joined can have different numbers of partitions.
    if (partition >= partitions.length) continue
    const stored = (state.position.topicIds[topic] ?? topicId) === topicId ? inState[topic] : undefined
    const known = committed.find((one) => one.topic === topic)
    const before = isLost(topic) ? await processed.lastOf(topic) : undefined
    const idBefore = before && aboutIn(before).id
    const about = known === undefined ? { id: idInState(finding, internal, topic) ?? idBefore } : aboutIn(known)
    const isOther = about.id !== undefined && about.id !== topicId
    if (!isLost(topic) && !isOther) await processed.checkChangelogs(topic, about)
    if (isOther || (idBefore ?? topicId) !== topicId || about.isUnchecked === true) unchecked.push(topic)
    topicIds[topic] = topicId
    offsets.push({
      topic,
      partition,
      offset: await startOf(finding, {
        topic,
        wanted: known?.offset ?? (isOther ? (state.position.offsets[topic] ?? before?.offset ?? 0) : stored),
        isOther,
      }),
    })
  }
  const lost = offsets.filter(({ topic }) => isLost(topic))
  const last = await processed.recall(lost, { topicIds, position: state.position })
  const others = all.filter((one) => !last.some(({ topic }) => topic === one.topic && partition === one.partition))
  const found = committedState(part, partition, [...others, ...last], since)
  const isOfEarlierRelease = committed.some(
    (one) => offsets.some(({ topic }) => topic === one.topic) && aboutIn(one).offset === undefined,
  )
  // The next migration knows only the IDs of this cluster.
  const isMigrated = all.some((one, at) => one !== finding.all[at])
  const lacksCommit = isMigrated || lost.length > 0 || (processed.feedsState && isOfEarlierRelease)
  const ofGroup = { committed: committedState(part, partition, all).committed, lacksCommit }
  const changelogs = Object.fromEntries(offsets.map(({ topic }) => [topic, processed.changelogsOf(topic)]))
  return { offsets, topicIds, changelogs, unchecked, ...found, ...ofGroup }
}

/** The offsets of the group, with the present topic IDs in those that the task has committed before a migration. */
async function translatedOffsets(finding: Finding, internal: InternalTopics): Promise<readonly NewOffset[]> {
  const { client, part, partition, all, origins, processed } = finding
  const translate = async (commit: NewOffset): Promise<NewOffset> => {
    if (commit.partition !== partition || !part.sources.some(({ topic }) => topic === commit.topic)) return commit
    const { topicId } = internal.get(commit.topic) ?? (await client.admin.describeTopic(commit.topic))
    const translated = await origins.translate(commit, topicId)
    if (translated === commit) return commit
    await origins.checkPromoted([...internal.keys()])
    if (!wasSet(commit)) await processed.checkCopied(commit)
    return translated
  }
  return Promise.all(all.map(translate))
}

/** By name: the internal topics that the sub-topology reads or writes. */
type InternalTopics = ReadonlyMap<string, TopicMetadata>

async function internalTopics({ client, group, part }: Finding): Promise<InternalTopics> {
  const topics = [
    ...part.stores.flatMap((store) => (store.source === undefined ? [changelogOf(group, store)] : [])),
    ...[...part.sources, ...part.sinks].flatMap(({ role, topic }) => (role === 'repartition' ? [topic] : [])),
  ]
  if (topics.length === 0) return new Map()
  const found = await client.admin.describeTopics([...new Set(topics)])
  return new Map(found.map((topic) => [topic.name, topic]))
}

/**
 * Where the task resumes if the group has no offsets. A user who has also deleted the internal topics wants to start over. State that lacks changes, or was
 * restored and has processed nothing since, does not determine where to resume: records would be counted twice.
 */
async function offsetsInState(finding: Finding, internal: InternalTopics): Promise<Offsets> {
  const { client, group, part, partition, state } = finding
  const { changelogs, topicIds, offsets } = state.position
  const known = [...internal.keys()].filter((topic) => topicIds[topic] !== undefined)
  const kept = known.filter((topic) => topicIds[topic] === internal.get(topic)?.topicId)
  const deleted = known.filter((topic) => !kept.includes(topic))
  if (deleted.length > 0 && kept.length > 0)
    throw new MillraceError(
      'REQUEST_REFUSED',
      `The group ${group} has no offsets for partition ${partition} any more, and ${deleted.join(' and ')} was deleted, but not ${kept.join(' and ')}.`,
      { fix: `${SET_OFFSETS} Or delete all internal topics of the application: it then starts over.` },
    )
  const isUsable = deleted.length === 0 && part.sources.some(({ topic }) => offsets[topic] !== undefined)
  if (await hasOnlyNewInputs(finding)) return isUsable ? offsets : {}
  for (const store of part.stores) {
    if (store.source !== undefined) continue
    const topic = changelogOf(group, store)
    const { earliest, latest } = await client.admin.offsets(topic, partition)
    const from = Math.max(earliest, (isUsable ? changelogs[store.name] : undefined) ?? earliest)
    if (from < latest && (await hasRecords(client, { topic, partition, from: { offset: from } })))
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The group ${group} has no offsets for partition ${partition} any more, but the state in ${topic} contains records that it has processed. They would be counted twice.`,
        { fix: `${SET_OFFSETS} Or delete the internal topics of the application: it then starts over.` },
      )
  }
  return isUsable ? offsets : {}
}

/** Whether all inputs were recreated since the last commit. Then the state contains none of their records. */
async function hasOnlyNewInputs({ client, part, state, processed }: Finding): Promise<boolean> {
  for (const { topic, role } of part.sources) {
    const last = role === 'repartition' ? undefined : await processed.lastOf(topic)
    if (last === undefined) return false
    const { topicId } = await client.admin.describeTopic(topic)
    if ((aboutIn(last).id ?? topicId) === topicId || state.position.topicIds[topic] === topicId) return false
  }
  return true
}

async function hasRecords(client: Client, place: Assignment): Promise<boolean> {
  for await (const _ of client.consumer({ assign: [place], until: 'end' })) return true
  return false
}

/** Deleting a topic deletes its offsets. So the state may have the ID of the previous topic, unless it belongs to another cluster. */
function idInState({ group, part, state }: Finding, internal: InternalTopics, topic: string): string | undefined {
  const { topicIds } = state.position
  const [store] = part.stores
  if (store === undefined) return undefined
  const changelog = changelogOf(group, store)
  return topicIds[changelog] === internal.get(changelog)?.topicId ? topicIds[topic] : undefined
}

async function startOf(
  { client, partition, onOutOfRange }: Finding,
  {
    topic,
    wanted,
    isOther,
  }: { readonly topic: string; readonly wanted: number | undefined; readonly isOther: boolean },
): Promise<number> {
  const { earliest, latest } = await client.admin.offsets(topic, partition)
  if (wanted === undefined) return earliest
  if (!isOther && wanted >= earliest && wanted <= latest) return wanted
  if (onOutOfRange !== 'fail') return onOutOfRange === 'earliest' ? earliest : latest
  const [problem, has] = isOther
    ? ['the topic was deleted and recreated', `has offsets from ${earliest} to ${latest}`]
    : wanted < earliest
      ? ['records were deleted before they were processed', `begins at offset ${earliest}`]
      : ['the topic was recreated or has lost records', `ends at offset ${latest}`]
  throw new MillraceError(
    'REQUEST_REFUSED',
    `The task must resume at offset ${wanted} of topic ${topic} partition ${partition}, which ${has} now: ${problem}.`,
    {
      fix: "Set onOutOfRange to 'earliest' to resume at the first remaining record, or to 'latest' to resume with new records.",
    },
  )
}
