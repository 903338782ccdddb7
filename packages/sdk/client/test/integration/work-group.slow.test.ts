import { type Client, createClient, type WorkGroup, type WorkPart } from '@millrace/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS, quickClient } from '../../../../node/testing/test/quick-groups.ts'

let cluster: TestCluster
let members: Client
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, topics: { kept: { partitions: 2 } }, properties: QUICK_COORDINATORS })
  members = quickClient(cluster.connection)
})
afterAll(async () => {
  await members.close()
  await cluster.close()
})

interface Member {
  readonly group: WorkGroup
  readonly parts: Set<string>
}

const nameOf = ({ work, part }: WorkPart): string => `${work}-${part}`

/**
 * Adds a member to the work group. All members share the set `running`, so that the test notices if two of them run the
 * same `WorkPart` at once.
 */
function join(
  group: string,
  running: Set<string>,
  counts: Readonly<Record<string, number>>,
  sessionTimeoutMs = 45_000,
): Member {
  const parts = new Set<string>()
  const end = (given: readonly WorkPart[]): void =>
    given.map(nameOf).forEach((name) => {
      parts.delete(name)
      running.delete(name)
    })
  const member = members.workGroup({
    group,
    sessionTimeoutMs,
    countOf: (work) => counts[work] ?? 0,
    start: (given) =>
      given.map(nameOf).forEach((name) => {
        if (running.has(name)) throw new Error(`${name} runs twice`)
        running.add(name)
        parts.add(name)
      }),
    stop: async (given) => end(given),
    drop: end,
  })
  return { group: member, parts }
}

describe('a work group', () => {
  it.each(['start', 'stop'])('gives the parts of a member whose %s has thrown to the others', async (callback) => {
    const events: string[] = []
    const call = (name: string): void => {
      events.push(name)
      if (name === callback) throw new Error('too many open files')
    }
    await using failing = members.workGroup({
      group: callback,
      sessionTimeoutMs: 300_000,
      countOf: () => 2,
      start: () => call('start'),
      stop: async () => call('stop'),
      drop: (parts) => call(`drop ${parts.length}`),
      onFailed: ({ message }) => call(message),
    })
    failing.share(['a'])
    await expect.poll(() => events).toContain('start')
    const other = join(callback, new Set(), { a: 2 })
    other.group.share(['a'])
    await expect.poll(() => other.parts.size).toBe(2)
    expect(events.slice(-3)).toEqual([callback, 'too many open files', 'drop 2'])
    await other.group.close()
  })

  it('gives each part to one member, and moves parts when members come and go', async () => {
    const running = new Set<string>()
    const counts = { a: 3, b: 1 }
    const all = ['a-0', 'a-1', 'a-2', 'b-0']
    const first = join('jobs', running, counts)
    first.group.share(['a', 'b'])
    await expect.poll(() => [...first.parts].toSorted()).toEqual(all)
    const second = join('jobs', running, counts)
    second.group.share(['a', 'b'])
    await expect.poll(() => [first.parts.size, second.parts.size]).toEqual([2, 2])
    expect([...running].toSorted()).toEqual(all)
    await first.group.close()
    await expect.poll(() => [...second.parts].toSorted()).toEqual(all)
    counts.b = 2
    second.group.share(['b'])
    await expect.poll(() => [...second.parts].toSorted()).toEqual(['b-0', 'b-1'])
    await second.group.close()
    expect(running.size).toBe(0)
  })

  it('drops its parts when the coordinator has been silent for most of the session', async () => {
    const { parts, group } = join('lonely', new Set(), { a: 2 }, 6_000)
    group.share(['a'])
    await expect.poll(() => parts.size).toBe(2)
    cluster.cut('clients', 1, 'silent')
    await expect.poll(() => parts.size).toBe(0)
    await cluster.heal()
    await expect.poll(() => parts.size).toBe(2)
    await group.close()
  })
})

describe('a group consumer whose program stores records later', () => {
  it('commits the offsets that it is given, also while a partition is taken away', async () => {
    const offsets: number[] = []
    await using client = createClient(cluster.connection)
    await cluster.send(
      'kept',
      Array.from({ length: 10 }, (_, at) => ({ value: `${at}`, partition: 0 })),
    )
    const consumer = client.consumer({
      group: 'keeper',
      topics: ['kept'],
      commit: 'manual',
      onRevoke: async (): Promise<void> => consumer.commit([{ topic: 'kept', partition: 0, offset: 7 }]),
    })
    for await (const { offset } of consumer) {
      offsets.push(offset)
      if (offset === 4) await consumer.commit([{ topic: 'kept', partition: 0, offset: 3 }])
      if (offset === 9) break
    }
    expect(offsets).toHaveLength(10)
    expect(await client.admin.groups.offsets('keeper')).toMatchObject([{ topic: 'kept', partition: 0, offset: 7 }])
  })
})
