import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, inject, it } from 'vitest'
import { type ClusterSnapshot, ClusterWatch } from '../../src/index.ts'
import { FAST } from './fast-world.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: inject('depth') }, (_, at) => FIRST + at)
const STEPS = 25
const TOPICS = ['a', 'b', 'c']
const GROUPS = ['g', 'h']

/** Makes a random change to a cluster. Rejected changes, such as creating an existing topic, are ignored. */
async function change({ client, send }: TestCluster, draw: Draw): Promise<void> {
  const { admin } = client
  const [topic, group] = [draw.pick(TOPICS), draw.pick(GROUPS)]
  const changes = {
    create: () => admin.createTopic({ name: topic, partitions: draw.between(1, 3) }),
    delete: () => admin.deleteTopic(topic),
    grow: () => admin.createPartitions(topic, 4),
    configure: () => admin.alterTopicConfigs(topic, { 'segment.ms': String(draw.between(60_000, 90_000)) }),
    write: () =>
      send(
        topic,
        Array.from({ length: draw.between(1, 9) }, () => ({ value: 'v' })),
      ),
    commit: () => admin.groups.alterOffsets(group, [{ topic, partition: 0, offset: draw.between(0, 3) }]),
    forget: () => admin.groups.delete(group),
  }
  const weights = { create: 5, delete: 2, grow: 1, configure: 2, write: 6, commit: 6, forget: 1 }
  if ((await admin.listTopics()).some(({ name }) => name === topic))
    await changes[draw.weighted(weights)]().catch(() => undefined)
  else await changes.create()
}

/** Reads the topics and groups with the admin client. The result has the same shape as that of `seen()`. */
async function reported({ client: { admin } }: TestCluster): Promise<object> {
  const topics = await Promise.all(
    (await admin.listTopics()).map(async ({ name, topicId, partitions }) => {
      const named = partitions.map(({ partition }) => ({ topic: name, partition }))
      const configs = await admin.topicConfigs(name)
      const own = configs.filter(({ source }) => source === 'topic').map(({ name: key, value }) => `${key}=${value}`)
      return [name, topicId, await admin.partitionOffsets(named, 'latest'), own.toSorted()]
    }),
  )
  const groups = await Promise.all(
    (await admin.groups.list()).map(async ({ groupId, state }) => [
      groupId,
      state,
      (await admin.groups.lag(groupId)).total,
    ]),
  )
  return { topics, groups }
}

function seen({ topics, groups }: ClusterSnapshot): object {
  return {
    topics: Array.from(topics.values(), ({ name, id, partitions, settings }) => {
      const own = Array.from(settings, ([key, value]) => `${key}=${value}`)
      return [name, id, partitions.map(({ endOffset }) => endOffset), own.toSorted()]
    }),
    groups: Array.from(groups.values(), ({ name, state, unread }) => [name, state, unread]),
  }
}

it.each(SEEDS)('after any changes the snapshot says what the admin says, seed %i', async (seed) => {
  await using cluster = await createTestCluster({ nodes: 2 })
  const draw = new Draw(new SeededRandom(String(seed)))
  const watch = new ClusterWatch({ client: cluster.client, nodes: null, world: FAST })
  watch.start()
  for (let step = 0; step < STEPS; step++) await change(cluster, draw)
  const expected = await reported(cluster)
  await expect.poll(() => watch.snapshot && seen(watch.snapshot)).toEqual(expected)
  watch.stop()
})
