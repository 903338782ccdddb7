import { expect, test } from 'vitest'
import { groupsPage } from '../../src/pages/groups/groups-page.ts'
import { show, textOf } from '../pages.ts'
import { shop } from '../shop.ts'
import { group, snapshot } from '../snapshot.ts'

const names = async (of: Parameters<typeof show>[1], query = {}): Promise<readonly string[]> => {
  const { data } = await show(groupsPage, of, query)
  return (data as { groups: readonly { name: string }[] }).groups.map(({ name }) => name)
}

test('the groups that are furthest behind come first, with the reason', async () => {
  const page = textOf(await show(groupsPage, shop(0)))
  expect(page).toContain('2 of 3 groups are behind.')
  expect(page).toMatch(/billing 33 min 29 s 6,060 is stuck at one record stable 2 consumer fraud 48 s/)
})

test('groups of every type are listed with their real state', async () => {
  const all = snapshot({
    groups: [
      group('a', { type: 'share', protocolType: 'share' }),
      group('b', { type: 'streams', protocolType: 'streams', state: 'NotReady' }),
      group('c', { type: 'classic', protocolType: 'connect', state: 'PreparingRebalance' }),
      group('d', { type: 'classic', protocolType: 'sr' }),
      group('e', { type: 'classic', protocolType: '', state: 'Empty', members: 0, behindMs: null, unread: null }),
    ],
  })
  const page = textOf(await show(groupsPage, all))
  expect(page).toMatch(/a 400 ms 15 stable 2 share b 400 ms 15 not ready 2 streams/)
  expect(page).toMatch(/c 400 ms 15 preparing rebalance 2 connect d 400 ms 15 stable 2 other protocols/)
  expect(page).toContain('e empty 0 classic')
  expect(await names(all, { type: 'connect' })).toEqual(['c'])
  expect(await names(all, { type: 'work' })).toEqual(['d'])
  expect(await names(all, { show: 'empty' })).toEqual(['e'])
})

test('the name can be a pattern, and an unknown choice in the URL falls back to the default', async () => {
  expect(await names(shop(0), { q: 'b*g', sort: 'constructor' })).toEqual(['billing'])
  expect(textOf(await show(groupsPage, shop(0), { q: 'nothing' }))).toContain('No group matches.')
})

test('a cluster without groups says how one appears', async () => {
  expect(textOf(await show(groupsPage, snapshot()))).toMatch(
    /There are no consumer groups yet\..*millrace group reset-offsets/,
  )
})

test('a name with markup stays text', async () => {
  const { main } = await show(groupsPage, snapshot({ groups: [group('<img src=x>')] }))
  expect(main.text).toContain('<a href="/groups/%3Cimg%20src%3Dx%3E">&lt;img src=x&gt;</a>')
})

test('of 2,000 groups a hundred are shown at once', async () => {
  const many = snapshot({ groups: Array.from({ length: 2_000 }, (_, at) => group(`g${at}`)) })
  expect(await names(many)).toHaveLength(100)
  expect(textOf(await show(groupsPage, many, { rows: '200' }))).toContain('Rows 1 to 200 of 2,000 More')
})
