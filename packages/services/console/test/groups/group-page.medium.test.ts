import { afterAll, beforeAll, expect, it } from 'vitest'
import { MemoryLogger } from '@millrace/runtime'
import { createClient } from '@millrace/client'
import { type Console, startConsole } from '../../src/index.ts'
import { type LiveShop, startLiveShop } from '../live-shop.ts'
import { finding, group, snapshot, view } from '../snapshot.ts'

let shop: LiveShop
let console: Console

beforeAll(async () => {
  shop = await startLiveShop({ partitions: 3 })
  const stands = finding({
    kind: 'group-stands-still',
    severity: 'problem',
    message: 'Group billing is 33 min behind: it stops at offset 80 of partition 1 of orders.',
    subject: { type: 'group', name: 'billing', topic: 'orders', partition: 1, offset: 80, isCause: true },
  })
  const failed = finding({
    kind: 'group-failed',
    severity: 'problem',
    subject: { type: 'group', name: 'keyed', topic: 'orders', partition: 1, offset: 7, isCause: true },
  })
  await shop.cluster.client.admin.groups.alterOffsets('keyed', [{ topic: 'orders', partition: 1, offset: 3 }])
  const groups = [
    group('billing'),
    group('keyed'),
    group('devices', { type: 'streams', protocolType: 'streams', members: 4 }),
  ]
  console = await startConsole({
    cluster: {
      client: createClient(shop.cluster.connection),
      nodes: shop.nodes,
      authenticator: { kind: 'open', mayChange: true },
    },
    watch: { ...view(snapshot({ groups, findings: [stands, failed] })), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
})

afterAll(async () => {
  await console.close()
  await shop[Symbol.asyncDispose]()
})

async function read(address: string): Promise<string> {
  const text = await (await fetch(`${console.url}${address}`, { headers: { accept: 'text/html' } })).text()
  return text.slice(text.indexOf('<main'))
}

const wordsIn = (page: string): string => page.replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ')

/** Submits a page's form with its prefilled values. */
async function submit(page: string, action: string): Promise<{ readonly status: number; readonly text: string }> {
  const form = page.slice(page.indexOf(`action="${action}"`))
  const fields = Array.from(form.slice(0, form.indexOf('</form>')).matchAll(/name="(\w+)" value="([^"]*)"/g))
  const body = new URLSearchParams(Object.fromEntries(fields.map(([, name = '', value = '']) => [name, value])))
  const answer = await fetch(`${console.url}${action}`, { method: 'POST', body, headers: { accept: 'text/html' } })
  return { status: answer.status, text: wordsIn(await answer.text()) }
}

const offsetsOf = async (name: string): Promise<readonly number[]> =>
  (await shop.cluster.client.admin.groups.offsets(name)).map(({ offset }) => offset)

it('says at which record a group is stuck, and leads to it', async () => {
  const page = await read('/groups/billing')
  expect(page).toContain('Group billing is 33 min behind')
  expect(page).toContain('href="/topics/orders?open=1%3A80"')
  expect(page).toContain('href="/groups/billing?rewind=81&amp;of=orders%3A1&amp;unread=skip"')
  const words = wordsIn(page)
  expect(words).toMatch(/Members 2 Member Host Partitions billing-1 127\.0\.0\.1/)
  expect(words).toMatch(/Rebalances \d since .* joined/)
})

it('leads to a failed record that follows uncommitted ones, and says that a skip drops those too', async () => {
  const page = await read('/groups/keyed')
  expect(page).toContain('href="/topics/orders?open=1%3A7"')
  expect(wordsIn(page)).toMatch(/has not committed 4 earlier records either.*Skip it and 4 earlier records…/)
})

it('does not move a group while it has members, and names them', async () => {
  const page = await read('/groups/billing?rewind=70')
  expect(wordsIn(page)).toContain('30 records are replayed.')
  expect(wordsIn(page)).toMatch(/Not yet: billing has 2 members.*Stop billing-\d on 127\.0\.0\.1 and billing-\d on/)
  const plan = new URLSearchParams({ plan: 'orders:0:80:70' })
  const answer = await fetch(`${console.url}/groups/billing/offsets`, { method: 'POST', body: plan })
  expect(answer.status).toBe(409)
  expect(await offsetsOf('billing')).toEqual([80, 80, 80])
})

it('moves a group without members to a time, and refuses a plan that is outdated', async () => {
  await shop.stopBilling()
  const time = new Date(Date.now() - 50 * 60_000).toISOString().slice(0, 16)
  const page = await read(`/groups/billing?rewind=${time}Z`)
  expect(page).toContain(`millrace group reset-offsets billing --all-topics --to-datetime ${time}:00Z`)
  const done = await submit(page, '/groups/billing/offsets')
  expect(done.text).toContain('The offsets of billing were reset in 3 partitions.')
  const moved = await offsetsOf('billing')
  const records = await shop.cluster.records('orders')
  for (const [partition, offset] of moved.entries()) {
    const first = records.find((record) => record.partition === partition && record.timestamp >= Date.parse(`${time}Z`))
    expect(offset).toBe(first?.offset)
  }
  const again = await submit(page, '/groups/billing/offsets')
  expect(again).toMatchObject({ status: 409, text: expect.stringContaining('no longer at offset 80') as string })
  expect(await offsetsOf('billing')).toEqual(moved)
})

it('skips a single record only if it was asked to', async () => {
  const [, before = 0] = await offsetsOf('billing')
  const address = `/groups/billing?rewind=${before + 1}&of=orders:1`
  expect(wordsIn(await read(address))).toContain(
    'Nothing changes. Partition 1 stays: 1 unread record would be skipped.',
  )
  const page = await read(`${address}&unread=skip`)
  expect(wordsIn(page)).toContain('Skip 1 record')
  await submit(page, '/groups/billing/offsets')
  expect((await offsetsOf('billing'))[1]).toBe(before + 1)
})

it('deletes a group without members', async () => {
  const page = await read('/groups/archive?change=delete')
  expect(wordsIn(page)).toContain('Its offsets of 1 partition are deleted.')
  expect((await submit(page, '/groups/archive/delete')).text).toContain('Group archive was deleted.')
  expect(wordsIn(await read('/groups/archive'))).toContain('There is no group archive.')
})

it('shows what it knows of a group whose members it cannot read', async () => {
  expect(wordsIn(await read('/groups/devices'))).toContain('devices is stable, with 4 members.')
})

it('says what is wrong with a reset target that it cannot parse', async () => {
  expect(wordsIn(await read('/groups/billing?rewind=yesterday'))).toContain('“yesterday” is not a valid position.')
})
