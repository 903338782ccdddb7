import { MillraceError } from '@millrace/base'
import type { Client, NewOffset } from '@millrace/client'
import { type TopicOrigin, topicOrigin } from '@millrace/client/internal'
import { describe } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import { changelogTopic, topologyTopic } from '../../graph/topology.ts'
import { inputTopics, type Logs, readLogs, type TaskScope } from '../input/logs.ts'
import { findTopics } from '../topics.ts'
import { storedVersion } from '../versions/stored-topology.ts'
import { readCommitMetadata, wasSetManually } from './offset-metadata.ts'
import { type ProcessedOffset, readProcessed } from './processed-offsets.ts'
import { ownTopics, reachedChangelogs, type ResumeFacts } from './resume.ts'

type Known = TaskScope & Pick<ResumeFacts, 'since' | 'onOutOfRange' | 'committed' | 'position'>

/**
 * Gathers the input for `decideResumption`. Facts that are expensive to read, or need more ACLs, are read only if the
 * group's offsets are inconclusive.
 */
export async function readResumeFacts(client: Client, task: Known): Promise<ResumeFacts> {
  const lineage = new Lineage(describe(task.topology))
  const logs = await readLogs(client, task)
  const inputs = inputTopics(task.subTopology).filter((topic) => logs.has(topic))
  const fed = reachedChangelogs({ ...task, lineage }, inputs)
  const others = [...new Set([...ownTopics(task), ...fed])].filter((topic) => !logs.has(topic))
  const ids = new Map(Array.from(logs, ([topic, { topicId }]) => [topic, topicId]))
  if (others.length > 0)
    for (const metadata of await client.admin.describeTopics(others)) ids.set(metadata.name, metadata.topicId)

  const stored = topologyTopic(task.topology.name)
  for (const { topicId } of await findTopics(client, [stored])) ids.set(stored, topicId)
  const own = task.committed.filter(({ topic, partition }) => partition === task.partition && inputs.includes(topic))
  if (own.length < inputs.length)
    await checkStillMissing(
      client,
      task,
      inputs.filter((input) => own.every(({ topic }) => topic !== input)),
    )
  const hasOtherId = (commit: NewOffset): boolean =>
    ![undefined, ids.get(commit.topic)].includes(readCommitMetadata(commit).id)
  const isUncertain = fed.length > 0 && (own.length < inputs.length || own.some(wasSetManually) || own.some(hasOtherId))
  const processed = isUncertain ? await readProcessed(client, task) : new Map<string, ProcessedOffset>()
  const origins = new Map<string, TopicOrigin | null>()
  if ([...own, ...processed.values()].some(hasOtherId) && (await readOrigin(client, stored)))
    for (const topic of ids.keys()) origins.set(topic, await readOrigin(client, topic))
  const unapplied = own.length === 0 ? await findUnapplied(client, task, logs) : null
  const isTopologyNew = own.length < inputs.length && (await predatesTopology(client, task, ids.get(stored)))
  return { ...task, lineage, logs, ids, origins, processed, unapplied, isTopologyNew }
}

/** Only the topology's topic shows a reset to a task that has no internal topics of its own. */
async function predatesTopology(client: Client, { topology, position }: Known, topicId?: string): Promise<boolean> {
  const known = position.topicIds[topologyTopic(topology.name)]
  if (known !== undefined) return known !== '' && known !== topicId
  if (Object.keys(position.offsets).length === 0) return false
  // Releases before 0.3 stored neither that ID nor `bypassed`, so their state is older than a first version with it.
  const { version, bypassed, isUpgraded } = (await storedVersion(client, topology.name))?.description ?? {}
  return version === 1 && bypassed !== undefined && isUpgraded !== true
}

/**
 * Throws a retriable error if the group now has offsets for these inputs, which had none a moment ago. Undeleting a
 * topic can cause this, because it also restores the topic's group offsets. One recheck is enough: the caller has
 * already fetched the partitions' log offsets, so any undelete is complete.
 */
async function checkStillMissing({ admin }: Client, task: Known, inputs: readonly string[]): Promise<void> {
  const committed = await admin.groups.offsets(task.topology.name)
  const found = committed.find(({ topic, partition }) => partition === task.partition && inputs.includes(topic))
  if (found === undefined) return
  const message = `The group got an offset of topic ${found.topic} while the task started, so it starts again.`
  throw new MillraceError('REQUEST_REFUSED', message, { retriable: true })
}

async function readOrigin({ admin }: Client, topic: string): Promise<TopicOrigin | null> {
  return topicOrigin(new Map((await admin.topicConfigs(topic)).map(({ name, value }) => [name, value])))
}

async function findUnapplied(client: Client, task: Known, logs: Logs): Promise<string | null> {
  const { topology, subTopology, partition, position } = task
  const hasOffsets = subTopology.sources.some(({ topic }) => position.offsets[topic] !== undefined)
  for (const store of subTopology.stores) {
    const topic = changelogTopic(topology.name, store)
    const { topicId, earliest = 0, latest = 0 } = logs.get(topic) ?? {}
    const isApplied = hasOffsets && (position.topicIds[topic] ?? topicId) === topicId
    const offset = Math.max(earliest, isApplied ? (position.changelogs[store.name] ?? 0) : 0)
    if (offset >= latest) continue
    for await (const _ of client.consumer({ assign: [{ topic, partition, from: { offset } }], until: 'end' }))
      return topic
  }
  return null
}
