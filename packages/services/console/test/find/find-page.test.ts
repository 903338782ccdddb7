import { expect, test } from 'vitest'
import { findPage } from '../../src/pages/find/find-page.ts'
import { show, textOf } from '../pages.ts'
import { group, snapshot, topic } from '../snapshot.ts'

const seen = snapshot({
  topics: ['orders', 'orders-late', 'old-orders', 'reorders', 'billing'].map((name) => topic(name)),
  groups: [group('billing'), group('order-mail')],
  brokers: [],
})

test('the only thing with exactly the name is opened at once', async () => {
  expect((await show(findPage, seen, { q: 'orders' })).to).toBe('/topics/orders')
  expect((await show(findPage, seen, { q: 'billing' })).to).toBeUndefined()
})

test('names that begin with the text come first, then those with a word that does', async () => {
  expect(textOf(await show(findPage, seen, { q: 'order' }))).toMatch(
    /orders Group order-mail Topic orders-late Topic old-orders Topic reorders/,
  )
})

test('for a misspelled name the nearest one is shown', async () => {
  expect(textOf(await show(findPage, seen, { q: 'biling' }))).toContain('Did you mean this?')
  expect(textOf(await show(findPage, seen, { q: 'xyzxyz' }))).toBe('Nothing has “xyzxyz” in its name.')
})
