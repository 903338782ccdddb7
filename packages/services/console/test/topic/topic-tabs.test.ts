import { expect, test } from 'vitest'
import { consumersPage } from '../../src/pages/topic/consumers/consumers-page.ts'
import { partitionsPage } from '../../src/pages/topic/partitions/partitions-page.ts'
import type { Page, PageView } from '../../src/pages/page.ts'
import { requestFor, textOf } from '../pages.ts'
import { shop } from '../shop.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

const open = (page: Page, of = shop(0), name = 'orders'): Promise<PageView> =>
  page.show(requestFor(of, { params: { topic: name } }))

test('the tabs of a topic say where something is wrong', async () => {
  const page = await open(partitionsPage)
  expect(textOf(page)).toContain('orders Messages Partitions 1 out of sync Consumers 1 behind Configuration ACLs')
  expect(page.facts).toBe('12 partitions, 3 replicas · 335 GB on disk · 36 records/s · retention 30 days')
})

test('partitions with trouble come first, in columns of the brokers that have them', async () => {
  const partitions = [partition(0), partition(1, { isr: [2] }), partition(2, { leader: null, isr: [] })]
  const page = textOf(await open(partitionsPage, snapshot({ topics: [topic('orders', { partitions })] })))
  expect(page).toContain('1 partition has no leader and cannot be used')
  expect(page).toMatch(
    /2 out of sync out of sync out of sync .* 1 out of sync leader out of sync .* 0 leader in sync in sync/,
  )
})

test('with many brokers each partition names its own', async () => {
  const partitions = Array.from({ length: 150 }, (_, at) =>
    partition(at, { leader: at, replicas: [at, at + 1], isr: [at] }),
  )
  const page = await open(partitionsPage, snapshot({ topics: [topic('orders', { partitions })] }))
  expect(textOf(page)).toMatch(/Leader In sync Out of sync .* 7 7 7 8 0 1,000/)
  expect(textOf(page)).toContain('Rows 1 to 100 of 150 More')
})

test('the groups that are furthest behind come first', async () => {
  expect(textOf(await open(consumersPage))).toMatch(
    /billing is stuck at one record 2 33 min 29 s 6,060 fraud .* revenue stable/,
  )
  expect(textOf(await open(consumersPage, shop(0), 'promo-codes'))).toContain('No group reads promo-codes.')
})

test('a tiered topic shows its local and remote size, and the progress of its uploads', async () => {
  const remote = { bytes: 3e9, logBytes: 4e9, pendingBytes: 1e9, pendingMs: 120_000 }
  const partitions = [partition(0, { bytes: 2e9, remote })]
  const page = await open(partitionsPage, snapshot({ topics: [topic('orders', { partitions })] }))
  expect(page.facts).toContain('3 GB remote, 1 GB to upload (75% done)')
  expect(textOf(page)).toMatch(/Local Remote To upload .* 2 GB 3 GB 1 GB for 2 min/)
})
