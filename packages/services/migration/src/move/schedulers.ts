// A scheduled record must be delivered by exactly one cluster, so these checks ensure that one cluster has stopped
// delivering before the other starts. Nodes never deliver from a schedule topic that is a mirror, or to a topic that is
// a mirror.
import { isRetryTopic, namedCommand, ownerOf, scheduleTarget } from '@millrace/base'
import { type Client, retryTopic } from '@millrace/client'
import { parseBoolean } from '@millrace/settings'
import type { PartitionEnds } from './ends.ts'
import { type MovedTopic, movedTopics, toValueMap } from './moved-topics.ts'
import { relatedPairs } from './related-topics.ts'
import { hasMembers } from './status.ts'

const ENABLE = 'scheduler.enable'
/** The consumer group of `millrace scheduler`. Describing it does not reveal which topics its members serve. */
const SCHEDULER_GROUP = 'millrace-scheduler'
/**
 * The maximum number of records to read when checking a schedule topic for waiting records. Producers are stopped
 * during the check, so it must be quick. A longer schedule is assumed to have waiting records.
 */
const MAX_READ_RECORDS = 200_000

/** The command that stops or starts the delivery to a topic of a Millrace cluster. */
export function schedulerCommand(topic: string, enable: 'true' | 'false'): string {
  return namedCommand('topic alter', topic, `--config ${ENABLE}=${enable}`)
}

/** Finds anything that could still deliver or schedule records at the source after these mirrors are promoted. */
export async function checkSourceSchedulers(
  source: Client,
  topics: readonly MovedTopic[],
): Promise<{ readonly problems: readonly string[]; readonly note: string | null }> {
  const problems = [...(await findRetryingGroups(source, topics)), ...(await findRenamedRetries(source, topics))]
  const unknown: string[] = []
  for (const { source: schedule } of topics) {
    const topic = scheduleTarget(schedule)
    if (topic === null) continue
    const state = await schedulerState(source, schedule)
    if (state === 'stopped' || !(await hasWaitingRecords(source, schedule))) continue
    if (state === 'unknown') unknown.push(topic)
    else
      problems.push(
        `${topic}: scheduled records are waiting, and both clusters would deliver them. ${stopAtSource(topic, state)}`,
      )
  }
  const note = `Scheduled records are waiting for ${unknown.join(', ')}. Do not run millrace scheduler for them at the source any more, or they are delivered twice.`
  return { problems, note: unknown.length === 0 ? null : note }
}

/** Finds groups that can still schedule retries at the source. Those retries would be lost after the promotion. */
async function findRetryingGroups({ admin }: Client, topics: readonly MovedTopic[]): Promise<readonly string[]> {
  const names = new Set(topics.map(({ source }) => source).filter(isRetryTopic))
  if (names.size === 0) return []
  return (await admin.groups.list())
    .filter((group) => names.has(retryTopic(group.groupId)) && hasMembers(group))
    .map(({ groupId }) => `group ${groupId} has delayed retries, and still has members at the source: stop them`)
}

/**
 * Finds pending retries that would break because the mirrors have a name prefix. A retry record stores its original
 * topic's unprefixed name, which the group would not recognize in the target cluster.
 */
async function findRenamedRetries(source: Client, topics: readonly MovedTopic[]): Promise<readonly string[]> {
  if (topics.every((topic) => topic.name === topic.source)) return []
  const problems: string[] = []
  for (const { source: name } of topics)
    if (isRetryTopic(scheduleTarget(name) ?? name) && (await hasPendingRecords(source, name)))
      problems.push(
        `${name} has waiting retries, which cannot move with a prefix: let its group handle them at the source`,
      )
  return problems
}

/**
 * Reports related source topics, such as schedule and retry topics, that would be left behind if these mirrors were
 * promoted.
 */
export async function findUncopied(
  source: Client,
  target: Client,
  topics: readonly MovedTopic[],
): Promise<readonly string[]> {
  const copies = new Map<string, string[]>()
  for (const { source: name, name: copy } of topics) copies.set(name, [...(copies.get(name) ?? []), copy])
  const pairs = (await relatedPairs(source, copies)).filter(
    ({ name, counterpart }) => copies.get(name)?.includes(counterpart) !== true,
  )
  if (pairs.length === 0) return []
  const own = new Set((await target.admin.listTopics()).map(({ name }) => name))
  const moved = new Map((await movedTopics(target)).map((mirror) => [mirror.name, mirror]))
  const isLocal = (name: string): boolean => own.has(name) && !moved.has(name)
  const problems: string[] = []
  for (const { name, counterpart } of pairs) {
    if (moved.get(counterpart)?.isPromoted === true) continue
    const taken = [ownerOf(counterpart) ?? counterpart, counterpart].find(isLocal)
    if (taken === undefined)
      problems.push(`${name} is new at the source, and gets its copy within a minute: run this again then`)
    else if (await hasPendingRecords(source, name))
      problems.push(
        `${name} has waiting records, but cannot be copied, because ${taken} is another topic here: delete that, or wait until they are handled`,
      )
  }
  return problems
}

/**
 * Checks that neither cluster is delivering scheduled records during a failback. The source would otherwise act on a
 * partly copied schedule.
 */
export async function checkFailback(
  source: Client,
  target: Client,
  ends: readonly PartitionEnds[],
): Promise<readonly string[]> {
  const problems: string[] = []
  for (const { topic: schedule, own, source: theirs } of ends) {
    const [here, there] = [scheduleTarget(schedule.name), scheduleTarget(schedule.source)]
    if (!schedule.isPromoted || here === null || there === null) continue
    if ((await schedulerState(target, schedule.name)) !== 'stopped' && (await hasWaitingRecords(target, schedule.name)))
      problems.push(
        `${here}: scheduled records are waiting, and both clusters would deliver them. Run here: ${schedulerCommand(here, 'false')}`,
      )
    const state = (own ?? 0) > (theirs ?? 0) ? await schedulerState(source, schedule.source) : 'stopped'
    if (state === 'nodes' || state === 'process')
      problems.push(`${there}: the source must not deliver until its schedule is back. ${stopAtSource(there, state)}`)
  }
  return problems
}

/**
 * Returns what the operator must still do about scheduled records after a failback. `incomplete` names the topics that
 * were not fully copied back.
 */
export async function failbackAdvice(
  target: Client,
  topics: readonly MovedTopic[],
  incomplete: ReadonlySet<string>,
): Promise<readonly string[]> {
  const promoted = topics.filter(({ isPromoted }) => isPromoted)
  if (promoted.length === 0) return []
  const copies = new Set(topics.map(({ name }) => name))
  const problems: string[] = []
  for (const { name } of await relatedPairs(
    target,
    new Map(promoted.map((mirror) => [mirror.name, [mirror.source]])),
  )) {
    const topic = scheduleTarget(name)
    if (topic !== null && copies.has(name) && (incomplete.has(name) || incomplete.has(topic)))
      problems.push(
        `${topic} and its schedule are not both complete at the source: keep its scheduler stopped, or it may repeat what was delivered or cancelled here`,
      )
    if (!copies.has(name) && (await hasPendingRecords(target, name)))
      problems.push(`${name} is not a copy, so its waiting records stay here: schedule them again at the source`)
  }
  return problems
}

/**
 * What delivers a topic's scheduled records: Millrace's nodes, or a separate `millrace scheduler` process. On Apache
 * Kafka, such a process can be detected only while it is connected.
 */
type SchedulerState = 'nodes' | 'process' | 'stopped' | 'unknown'

async function schedulerState({ admin }: Client, schedule: string): Promise<SchedulerState> {
  const setting = toValueMap(await admin.topicConfigs(scheduleTarget(schedule) as string)).get(ENABLE)
  if (setting !== undefined) return parseBoolean(setting) ? 'nodes' : 'stopped'
  // A missing setting means either Apache Kafka, or Millrace with the default value. By default, Millrace's nodes
  // deliver scheduled records. Only Millrace marks the schedule topic as internal, which tells the two cases apart.
  if ((await admin.describeTopic(schedule)).internal) return 'nodes'
  const groups = await admin.groups.list()
  return groups.some((group) => group.groupId === SCHEDULER_GROUP && hasMembers(group)) ? 'process' : 'unknown'
}

function stopAtSource(topic: string, state: 'nodes' | 'process'): string {
  if (state === 'process')
    return 'Stop millrace scheduler at the source. Afterwards, it may run there for other topics.'
  return `Run at the source: ${schedulerCommand(topic, 'false')}`
}

/** Whether a schedule has waiting records, or a retry topic has records that its group has not handled. */
async function hasPendingRecords(client: Client, topic: string): Promise<boolean> {
  if (scheduleTarget(topic) !== null) return hasWaitingRecords(client, topic)
  const { admin } = client
  const group = (await admin.groups.list()).find(({ groupId }) => retryTopic(groupId) === topic)
  if (group === undefined) return false
  const offsets = await (group.type === 'share' ? admin.shareGroups : admin.groups).offsets(group.groupId)
  const assign = (await admin.describeTopic(topic)).partitions.map(({ partition }) => {
    const offset = offsets.find((commit) => commit.topic === topic && commit.partition === partition)?.offset ?? 0
    return { topic, partition, from: { offset: Math.max(0, offset) } }
  })
  for await (const _ of client.consumer({ assign, until: 'end', onOutOfRange: 'earliest' })) return true
  return false
}

async function hasWaitingRecords(client: Client, schedule: string): Promise<boolean> {
  const ids = new Set<string>()
  let read = 0
  for await (const { key, value } of client.consumer({ assign: [{ topic: schedule }], until: 'end' })) {
    const id = Buffer.from(key ?? []).toString('latin1')
    if (value === null) ids.delete(id)
    else ids.add(id)
    if (++read > MAX_READ_RECORDS) return true
  }
  return ids.size > 0
}
