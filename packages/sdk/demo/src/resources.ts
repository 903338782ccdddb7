import { type Admin, MillraceError } from '@millrace/client'
import { surgeApp } from './surge.ts'
import { ARRIVALS, POSITIONS, REQUESTS, RIDES, SURGE } from './topics.ts'

const TOPICS = [POSITIONS, REQUESTS, RIDES, ARRIVALS, SURGE]
const GROUPS = ['dispatch', 'dispatch-requests', 'arrival', 'surge']
/** The internal topics of the stream. */
const INTERNAL = [
  ...surgeApp()
    .describe('json')
    .internalTopics.map(({ name }) => name),
  'surge-topology',
  'surge-topology-late',
  'surge-topology-offsets',
]
const PARTITIONS = 6
/** Retention is short, because old positions are useless and about 500 KB arrive per second. */
const RETENTION = { 'retention.ms': '600000', 'segment.ms': '60000' }

/**
 * Creates the demo's topics. Rejects if any of its topics or groups already exists, because it may belong to someone
 * else.
 */
export async function createTopics(admin: Admin): Promise<void> {
  const { topics, groups } = await existing(admin)
  const found = [...topics.map((name) => `topic ${name}`), ...groups.map((name) => `group ${name}`)]
  if (found.length > 0)
    throw new MillraceError(
      'REQUEST_REFUSED',
      `The cluster already has what the demo would create: ${found.join(', ')}.`,
      {
        fix: 'If another demo is running there, stop it. If one was killed, delete its topics and groups: see millrace topic delete --help and millrace group delete --help.',
      },
    )
  const { brokers } = await admin.describeCluster()
  const replicationFactor = Math.min(3, brokers.length)
  await admin.createTopics(
    TOPICS.map((name) => ({ name, partitions: PARTITIONS, replicationFactor, configs: RETENTION })),
  )
}

/** Deletes the demo's topics and groups, to clean up a cluster that outlives the demo. */
export async function deleteTopics(admin: Admin): Promise<void> {
  const { topics, groups } = await existing(admin)
  await admin.groups.deleteAll(groups)
  await admin.deleteTopics(topics)
}

async function existing(
  admin: Admin,
): Promise<{ readonly topics: readonly string[]; readonly groups: readonly string[] }> {
  const topics = (await admin.listTopics()).map(({ name }) => name)
  const groups = (await admin.groups.list()).map(({ groupId }) => groupId)
  return {
    topics: topics.filter((name) => [...TOPICS, ...INTERNAL].includes(name)),
    groups: groups.filter((name) => GROUPS.includes(name)),
  }
}
