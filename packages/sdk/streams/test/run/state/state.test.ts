import { join } from 'node:path'
import { expect, it } from 'vitest'
import { restore, type RestoreContext } from '../../../src/run/state/restore.ts'
import { openState, stateFolder } from '../workers.ts'

const keyOf = (at: number): Buffer => Buffer.from([at])

it('the pages of a range have each of its entries once, in both directions', async () => {
  await using state = await openState(join(await stateFolder(), 'task'))
  const all = Array.from({ length: 20 }, (_, at) => at)
  const changes = ['before', 'own', 'z'].flatMap((store) =>
    all.map((at) => ({ store, key: keyOf(at), value: keyOf(at), timestamp: 0 })),
  )
  await state.write(changes, {})
  for (const [bounds, first, last] of [
    [{}, 0, 19],
    [{ gte: keyOf(2), lte: keyOf(11) }, 2, 11],
    [{ gt: keyOf(2), lt: keyOf(11) }, 3, 10],
  ] as const)
    for (const reverse of [false, true])
      for (const limit of [1, 3, 5, 50]) {
        const found: number[] = []
        for await (const page of state.pages('own', { ...bounds, limit, reverse }))
          found.push(...page.flatMap(({ key }) => [...key]))
        const expected = all.slice(first, last + 1)
        expect(found).toEqual(reverse ? expected.toReversed() : expected)
      }
})

it('a query that continues after its task has stopped fails with a retriable error', async () => {
  const state = await openState(join(await stateFolder(), 'task'))
  const changes = [1, 2].map((at) => ({ store: 'own', key: keyOf(at), value: keyOf(at), timestamp: 0 }))
  await state.write(changes, {})
  const pages = state.pages('own', { limit: 1 })
  expect((await pages.next()).value).toHaveLength(1)
  await state.close()
  await expect(pages.next()).rejects.toMatchObject({
    retriable: true,
    message: 'The task task has stopped on this worker.',
  })
})

it('a restore deletes the stores that the application no longer has', async () => {
  await using state = await openState(await stateFolder())
  const [key, value] = [Buffer.from('key'), Buffer.from('value')]
  await state.write([{ store: 'dropped', key, value, timestamp: 0 }], { changelogs: { dropped: 50_000 } })
  await restore({ state, subTopology: { stores: [] } } as unknown as RestoreContext)
  expect([state.get('dropped', key), state.changes]).toEqual([undefined, 0])
})
