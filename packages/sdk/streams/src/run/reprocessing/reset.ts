import { ErrorCode, listText, MillraceError, namedCommand, pluralize } from '@millrace/base'
import { type Client, KafkaError, type TopicListing } from '@millrace/client'
import type { StoredVersion } from '../../graph/history.ts'
import { Lineage } from '../../graph/lineage.ts'
import { lateTopic, resetTopic, topologyTopic } from '../../graph/topology.ts'
import { erasureTopic } from '../erasure/erasure-log.ts'
import { processedTopic } from '../resume/processed-offsets.ts'
import { createTopics, findTopics } from '../topics.ts'
import { storedVersion } from '../versions/stored-topology.ts'

/** What a reset of an application deletes, and what it leaves. */
export interface ResetPlan {
  readonly application: string
  /** The internal topics to delete, in that order. The group is deleted before them. */
  readonly topics: readonly string[]
  /** The topic of the late records, and those that are named like internal topics but may belong to others. */
  readonly kept: readonly string[]
  /** The topics that the application will read again, and those to which it will write again. */
  readonly inputs: readonly string[]
  readonly outputs: readonly string[]
}

const INTERNAL = /-(changelog|repartition)$/

/**
 * Finds what a reset of an application deletes, and changes nothing. Rejects with `MillraceError` if there is no such
 * application, if one of its workers runs, if it would count its own results twice, or if the user may not delete one
 * of its topics.
 */
export async function planReset(client: Client, application: string): Promise<ResetPlan> {
  const stored = await findApplication(client, application)
  await checkStopped(client, application)
  const lineage = stored && new Lineage(stored.description)
  await checkEmpty(client, application, lineage?.countedOutputs ?? [])
  const current = stored?.description.internalTopics.map(({ name }) => name) ?? []
  const listed = await client.admin.listTopics({ authorizedOperations: true })
  const names = listed.map(({ name }) => name)
  const others = names.filter((name) => name.startsWith(`${application}-`) && INTERNAL.test(name))
  const dropped = stored ? findDroppedTopics(stored, names) : []
  const wanted = inDeletionOrder(application, [...current, ...dropped])
  // Unlike the list, this rejects for a topic that the user may not see.
  const existing = new Set((await findTopics(client, wanted)).map(({ name }) => name))
  const topics = [...new Set(wanted)].filter((name) => existing.has(name))
  checkMayDelete(listed.filter(({ name }) => existing.has(name)))
  return {
    application,
    topics,
    kept: names.filter((name) => name === lateTopic(application) || (others.includes(name) && !existing.has(name))),
    inputs: lineage?.topics.filter((topic) => !current.includes(topic)) ?? [],
    outputs: lineage?.outputs ?? [],
  }
}

/**
 * Wherever a reset is interrupted, a worker must either refuse to start or compute right results. Records on their way
 * and saved offsets therefore go before the state that they belong to. The topology goes last, because a second attempt
 * finds the other topics by it.
 */
function inDeletionOrder(application: string, ofSteps: readonly string[]): string[] {
  const { repartitions = [], changelogs = [] } = Object.groupBy(ofSteps, (topic) =>
    topic.endsWith('-repartition') ? 'repartitions' : 'changelogs',
  )
  return [
    ...repartitions,
    processedTopic(application).name,
    ...changelogs,
    erasureTopic(application).name,
    topologyTopic(application),
  ]
}

/**
 * Deletes the group and the internal topics of an application, so that it starts over with empty state. Local state and
 * snapshots name the topics by their IDs, so no worker uses them again. After a failure, plan and reset once more.
 */
export async function resetApplication(client: Client, { application, topics }: ResetPlan): Promise<void> {
  const { admin } = client
  await createTopics(client, [{ name: resetTopic(application), partitions: 1 }])
  // The broker refuses this while a worker runs, or without the permission. Nothing is lost until then.
  await admin.groups.delete(application).catch((error: unknown) => {
    if (!(error instanceof KafkaError && error.code === ErrorCode.GROUP_ID_NOT_FOUND)) throw error
  })
  for (const topic of topics) {
    await checkStopped(client, application)
    await admin.deleteTopics([topic])
  }
}

/** Returns null for an application whose topology a restore has lost. Any topic can be named like a topology. */
async function findApplication(client: Client, application: string): Promise<StoredVersion | null> {
  const stored = await storedVersion(client, application).catch((error: unknown) => {
    if (error instanceof SyntaxError) return null
    throw error
  })
  if (stored?.description.application === application) return stored
  if ((await findTopics(client, [processedTopic(application).name])).length > 0) return null
  throw new MillraceError(
    'REQUEST_REFUSED',
    `The streams application ${application} does not exist: it has never run on this cluster, or not since its reset.`,
  )
}

async function checkStopped({ admin }: Client, application: string): Promise<void> {
  const [group] = await admin.groups.describe([application])
  if (group === undefined || group.members.length === 0) return
  const workers = pluralize(group.members.length, 'running worker')
  throw new MillraceError('REQUEST_REFUSED', `${application} cannot be reset, because it has ${workers}.`, {
    fix: 'Stop all workers, and repeat the reset. A worker that has crashed counts until its session timeout.',
  })
}

/** The application writes these topics again, and would count both the old and the new records. */
async function checkEmpty(client: Client, application: string, outputs: readonly string[]): Promise<void> {
  for (const { name } of await findTopics(client, outputs)) {
    const firsts = await client.admin.topicOffsets(name, 'earliest')
    const ends = await client.admin.topicOffsets(name, 'latest')
    if (ends.every((end, partition) => end !== null && end === firsts[partition])) continue
    throw new MillraceError(
      'REQUEST_REFUSED',
      `After a reset, ${application} would count the records of ${name} twice, because it both writes and reads that topic.`,
      { fix: `Run "${namedCommand('topic delete-records', name, '--before latest')}", and repeat the reset.` },
    )
  }
}

/** Half a reset would leave an application that can neither continue nor start over. */
function checkMayDelete(topics: readonly TopicListing[]): void {
  const denied = topics.filter(({ authorizedOperations }) => authorizedOperations?.includes('delete') === false)
  if (denied.length === 0) return
  const names = listText(denied.map(({ name }) => name))
  throw new MillraceError('REQUEST_REFUSED', `The reset needs the operation delete on ${names}.`, {
    fix: 'Grant it, and repeat the reset.',
  })
}

/** Returns those of a cluster's topics that only earlier versions of an application have used. */
export function findDroppedTopics(stored: StoredVersion, all: readonly string[]): string[] {
  const { application, internalTopics } = stored.description
  const isCurrent = (topic: string): boolean => internalTopics.some(({ name }) => name === topic)
  return all.filter(
    (name) =>
      name.startsWith(`${application}-`) &&
      INTERNAL.test(name) &&
      !isCurrent(name) &&
      isOfDroppedStep(name, stored, all),
  )
}

/**
 * Whether a topic was left by a step that an earlier version had. Only the step's name is recorded, so the topic must
 * not fit the name of another application too.
 */
function isOfDroppedStep(topic: string, { description, history }: StoredVersion, all: readonly string[]): boolean {
  const { application } = description
  const prefixes = Array.from(topic.matchAll(/-/g), ({ index }) => topic.slice(0, index))
  if (prefixes.some((other) => other !== application && all.includes(topologyTopic(other)))) return false
  const isOfStep = (step: string): boolean => prefixes.includes(`${application}-${step}`)
  return Object.hasOwn(history.readers, topic) || Object.keys(history.dropped).some(isOfStep)
}
