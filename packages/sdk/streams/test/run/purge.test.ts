import { join } from 'node:path'
import type { NewOffset } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { PROCESS } from '../../src/run/process-world.ts'
import { runSettings } from '../../src/run/options.ts'
import { TaskLoop } from '../../src/run/tasks/task-loop.ts'
import { openState, startCluster, stateFolder } from './workers.ts'

const TOPIC = 'app-between-repartition'

it('purges a repartition topic only up to the committed offset', async () => {
  await using cluster = await startCluster({ topics: { in: {}, out: {}, [TOPIC]: {} } })
  const { client } = cluster
  await using producer = client.producer({ transactionalId: 'writer' })
  const record = { topic: TOPIC, value: 'tea' }
  await cluster.send(TOPIC, [record])

  const app = streams('app')
  app.stream('in').repartition('between').to('out')
  const topology = app.topology()
  const subTopology = topology.parts.find(({ sources }) => sources.some(({ topic }) => topic === TOPIC))
  if (subTopology === undefined) throw new Error(`no part reads ${TOPIC}`)
  const stateDir = await stateFolder()
  await using state = await openState(join(stateDir, 'task'))
  const ending = new AbortController()
  const commits: (readonly NewOffset[])[] = []
  using loop: TaskLoop = await TaskLoop.create({
    world: PROCESS,
    watch: { outage: { isRecent: false } },
    client,
    topology,
    subTopology,
    partition: 0,
    counts: new Map([['in', 1]]),
    gracePeriods: {},
    settings: runSettings(PROCESS, { client, stateDir, commitInterval: 1 }, 'app'),
    idleMs: app.idleMs,
    state,
    progress: {
      offsets: [{ topic: TOPIC, partition: 0, offset: 0 }],
      times: {},
      topicIds: {},
      startOffsets: null,
      committed: 'none',
      committedAt: null,
      unchecked: [],
    },
    outputs: {
      /** Delays the commit until the task's position has moved past an aborted record and its marker. */
      commit: async ({ offsets }) => {
        if (commits.push(offsets) > 1) return []
        const aborted = producer.transaction((open) => open.send(record).then(() => Promise.reject(new Error('no'))))
        await expect(aborted).rejects.toThrow('no')
        await expect.poll(() => loop.positions).toMatchObject([{ offset: 3 }])
        return []
      },
    },
    global: () => {
      throw new Error('there is no global table')
    },
    saveState: async () => undefined,
    ending: ending.signal,
    dropped: new AbortController().signal,
  })
  const running = loop.run()
  const earliest = async (): Promise<number> => (await client.admin.offsets(TOPIC, 0)).earliest
  await expect.poll(earliest).toBeGreaterThan(0)
  expect(await earliest()).toBe(commits[0]?.[0]?.offset)
  ending.abort()
  await running
})
