import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { MissingTables } from '../src/index.ts'

const LISTS = { table: ['table.include.list'], column: ['column.exclude.list'] }

beforeEach(() => void vi.useFakeTimers({ now: 0, toFake: ['Date'] }))
afterEach(() => void vi.useRealTimers())

function missingTables(included: readonly string[]): MissingTables<'column'> {
  const config = { 'table.include.list': included, 'column.exclude.list': [] }
  return new MissingTables({ config, lists: LISTS, signals: null })
}

it('reports unmatched entries until a matching table exists', async () => {
  const missing = missingTables(['shop.orders', 'shop.item'])
  const names = ['shop.orders']
  expect(await missing.status(async () => names)).toMatch(/table.include.list.*match nothing: shop.item/)
  names.push('shop.item')
  expect(missing.isDue).toBe(false)
  vi.setSystemTime(10_000)
  expect(await missing.status(async () => names)).toBe('')
  vi.setSystemTime(1e12)
  expect(missing.isDue).toBe(false)
})

it.each(['answers', 'fails'])('backs off after a search that is slow and %s', async (end) => {
  const missing = missingTables(['shop.item'])
  const search = missing.status(async () => {
    vi.setSystemTime(30_000)
    if (end === 'fails') throw new Error('timeout')
    return ['shop.orders']
  })
  await search.catch(() => undefined)
  vi.setSystemTime(30 * 60_000)
  expect(missing.isDue).toBe(false)
  vi.setSystemTime(60 * 60_000)
  expect(missing.isDue).toBe(true)
})

it('skips the search when there are too many names', async () => {
  const missing = missingTables(['shop.item'])
  expect(await missing.status(async (_, max) => Array.from({ length: max }, (_one, at) => `shop.t${at}`))).toBe('')
})
