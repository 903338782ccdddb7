import { randomBytes } from 'node:crypto'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster, type TestRecord } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Console } from '../../src/index.ts'
import { deadLetter } from './letters.ts'
import { consoleOf, formWith, Tab } from './site.ts'

const MARKUP = '<img src=x onerror="alert(1)">'
const DRY_RUN = 'Dry run for this cause'

let cluster: TestCluster
let site: Console
let tab: Tab

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true })
  site = await consoleOf(cluster, { kind: 'open', mayChange: true }, schemaRegistry({ url: cluster.registry }))
  tab = new Tab(site)
})
afterAll(async () => {
  await site.close()
  await cluster.close()
})

function failed(origin: string, keys: readonly string[], message = 'total is a string'): TestRecord[] {
  return keys.map((key) =>
    deadLetter({ key, value: { total: '9.90' }, headers: { trace: 'f00d' } }, { origin, message }),
  )
}

/** Creates a topic and its dead letter topic, and returns the URL of the page. */
async function prepare(origin: string, letters: readonly TestRecord[], configs = {}): Promise<string> {
  await cluster.client.admin.createTopic({ name: origin, configs })
  await cluster.client.admin.createTopic({ name: `${origin}.dead` })
  await cluster.send(`${origin}.dead`, letters)
  return `/dead-letters/${origin}.dead`
}

async function keysIn(topic: string): Promise<string[]> {
  return (await cluster.records(topic)).map(({ key }) => key ?? '')
}

test('a cause is found, previewed and sent back once, and the other cause stays', async () => {
  const url = await prepare('orders', [...failed('orders', ['a', 'b', 'c']), ...failed('orders', ['d'], 'no customer')])
  await cluster.client.admin.groups.alterOffsets('fraud', [{ topic: 'orders', partition: 0, offset: 0 }])
  const page = await tab.open(url)
  expect(page.text).toContain('4 records failed. 4 can be sent back.')
  expect(page.text).toMatch(/TypeError: total is a string consumer group billing 3 3 .* TypeError: no customer/)
  expect(page.text).toMatch(/ c total 9.90 waiting .* b total 9.90 waiting .* a total 9.90 waiting The newest 3 of 3/)

  const preview = await tab.press(page, DRY_RUN)
  expect(preview.text).toContain('Every consumer of orders receives the records again, including fraud.')
  expect(preview.text).toMatch(/millrace dead-letters send-back orders.dead --origin orders --cause \w{8} --until 2/)
  expect(await keysIn('orders')).toEqual([])

  const done = await tab.press(preview, 'Send 3 records back')
  expect(done.text).toMatch(
    /4 records failed\. 1 can be sent back\..* Sent 3 records back to orders .* a total 9.90 sent back/,
  )
  expect((await tab.press(preview, 'Send 3 records back')).text).toContain('Sent 0 records back')
  expect((await tab.press(done, DRY_RUN)).text).toMatch(/Skipped: already sent back 3 .* There is nothing to send back/)
  expect(await keysIn('orders')).toEqual(['a', 'b', 'c'])
})

test('an opened record shows its failure and its original headers, and can be sent back alone', async () => {
  const page = await tab.open(`${await prepare('one', failed('one', ['a', 'b']))}?open=0:1`)
  expect(page.text).toMatch(
    /Origin one, partition 0, offset 17 .* after 3 attempts .* at charge .* Headers 1 trace f00d/,
  )
  await tab.press(await tab.press(page, 'Dry run for this record'), 'Send 1 record back')
  expect(await keysIn('one')).toEqual(['b'])
})

test('a record that fails after the preview is not sent', async () => {
  const preview = await tab.press(await tab.open(await prepare('late', failed('late', ['a']))), DRY_RUN)
  await cluster.send(
    'late.dead',
    failed('late', ['b']).map((letter) => ({ ...letter, timestamp: Date.now() + 1 })),
  )
  await tab.press(preview, 'Send 1 record back')
  expect(await keysIn('late')).toEqual(['a'])
})

test('a record that fails after the preview is not sent even if it keeps an earlier timestamp', async () => {
  const preview = await tab.press(await tab.open(await prepare('behind', failed('behind', ['a']))), DRY_RUN)
  await cluster.send(
    'behind.dead',
    failed('behind', ['b']).map((letter) => ({ ...letter, timestamp: Date.now() - 600_000 })),
  )
  await tab.press(preview, 'Send 1 record back')
  expect(await keysIn('behind')).toEqual(['a'])
})

test('a record that the origin rejects is named, and can be excluded', async () => {
  const large = deadLetter(
    { key: 'large', value: randomBytes(20_000) },
    { origin: 'small', message: 'total is a string' },
  )
  const letters = [...failed('small', ['a']), large, ...failed('small', ['b'])]
  const page = await tab.open(
    await prepare('small', letters, { 'max.message.bytes': '2000', 'cleanup.policy': 'compact' }),
  )
  expect(page.text).toContain('too large to preview')
  const preview = await tab.press(page, DRY_RUN)
  expect(preview.text).toMatch(/The run would stop at partition 0, offset 1 /)
  const stopped = await tab.press(preview, 'Send 1 record back')
  expect(stopped.text).toContain('The run stopped at partition 0, offset 1')
  await tab.press(await tab.press(stopped, 'Dry run without this record'), 'Send 1 record back')
  expect(await keysIn('small')).toEqual(['a', 'b'])
})

test('replacing a newer value and sending to several groups each need consent', async () => {
  const letters = failed('prices', ['a']).map((letter) => ({ ...letter, timestamp: Date.now() - 1_000 }))
  const url = await prepare('prices', letters, { 'cleanup.policy': 'compact' })
  await cluster.send('prices', [{ key: 'a', value: 'newer' }])
  for (const group of ['search', 'shop'])
    await cluster.client.admin.groups.alterOffsets(group, [{ topic: 'prices', partition: 0, offset: 0 }])
  const skipping = await tab.press(await tab.open(url), DRY_RUN)
  expect(skipping.text).toMatch(/Skipped: the key has a newer value 1 .* There is nothing to send back/)
  const preview = await tab.press(skipping, 'Dry run that overwrites newer values')
  expect(preview.text).toMatch(/The topic is compacted.* --overwrite --all-groups/)
  expect((await tab.press(preview, 'Send 1 record back')).status).toBe(409)
  await tab.press(preview, 'Send 1 record back', { 'all-groups': 'on' })
  expect(await keysIn('prices')).toEqual(['a', 'a'])
})

test('a slow run shows its progress, admits no second run, and can be stopped and completed', async () => {
  const keys = Array.from({ length: 300 }, (_, at) => `k${at}`)
  const preview = await tab.press(await tab.open(await prepare('slow', failed('slow', keys))), DRY_RUN)
  const { action, fields } = formWith(preview, 'Send 300 records back')
  const running = await tab.post(action, { ...fields, rate: '1' })
  expect(running.text).toMatch(/Sent \d+ records? back to slow so far/)
  expect((await tab.post(action, fields)).text).toContain('already being sent back')
  expect((await tab.press(running, 'Stop')).text).toContain('The run was stopped')
  await tab.press(preview, 'Send 300 records back')
  expect(await keysIn('slow')).toEqual(keys)
})

test('nothing is sent without a dry run, or from a topic that was recreated since', async () => {
  const preview = await tab.press(await tab.open(await prepare('again', failed('again', ['a']))), DRY_RUN)
  expect((await tab.press(preview, 'Send 1 record back', { run: 'other' })).status).toBe(409)
  await cluster.client.admin.deleteTopic('again.dead')
  await cluster.client.admin.createTopic({ name: 'again.dead' })
  expect((await tab.press(preview, 'Send 1 record back')).text).toContain('was recreated')
  expect((await tab.open('/dead-letters/again.dead')).text).toContain('No dead letters found in again.dead.')
  expect(await keysIn('again')).toEqual([])
})

test('a read-only console offers the dry run and the command, but does not send', async () => {
  const url = await prepare('shown', failed('shown', ['a']))
  const readOnly = await consoleOf(cluster, { kind: 'open', mayChange: false })
  try {
    const guest = new Tab(readOnly)
    const page = await guest.open(url)
    const preview = await guest.press(page, DRY_RUN)
    expect(preview.text).toMatch(/To be sent back 1 .* millrace dead-letters send-back .* This console is read-only/)
    const run = new URL(preview.url).searchParams.get('run') ?? ''
    expect((await guest.post(`${url}/send-back`, { ...formWith(page, DRY_RUN).fields, run })).status).toBe(403)
  } finally {
    await readOnly.close()
  }
})

test('markup in a dead letter is shown as text, and long texts are truncated', async () => {
  const long = MARKUP.repeat(3_000)
  const record = { key: MARKUP, value: { [MARKUP]: MARKUP }, headers: { [MARKUP.repeat(500)]: long } }
  const letter = deadLetter(record, { origin: MARKUP, group: long, error: long, message: long })
  const page = await tab.open(`${await prepare('markup', [letter])}?open=0:0`)
  expect(page.markup).toContain('&lt;img')
  expect(page.markup).not.toContain('<img')
  expect(page.markup.length).toBeLessThan(50_000)
  const preview = await tab.press(page, DRY_RUN, { origin: MARKUP })
  expect(preview.markup).toContain('role="alert"')
  expect(preview.markup).not.toContain('<img')
})

test('records without an origin, or with an internal one, are listed but cannot be sent back', async () => {
  const plain = await tab.open(await prepare('plain', [{ key: 'a', value: 'text' }]))
  expect(plain.text).toMatch(/1 record failed\. None can be sent back\..* their headers name no origin topic/)
  const internal = await tab.open(await prepare('forged', failed('__consumer_offsets', ['a'])))
  expect(internal.text).toContain('1 record failed. None can be sent back.')
  expect((await tab.press(internal, DRY_RUN)).text).toContain('it is an internal topic')
})

test('a dry run includes the offsets that the page has not read, even if their timestamps are later', async () => {
  await cluster.client.admin.createTopic({ name: 'replayed' })
  await cluster.client.admin.createTopic({ name: 'replayed.dead', partitions: 100 })
  const keys = Array.from({ length: 1_005 }, (_, at) => `k${at}`)
  const nowMs = Date.now()
  await cluster.send(
    'replayed.dead',
    failed('replayed', keys).map((letter, at) => ({ ...letter, partition: 0, timestamp: nowMs - at })),
  )
  const preview = await tab.press(await tab.open('/dead-letters/replayed.dead'), DRY_RUN)
  expect(preview.text).toContain('To be sent back 1,005')
})

test('the page reads only the end of a large topic, says so, and is also JSON', async () => {
  await cluster.client.admin.createTopic({ name: 'many.dead', partitions: 100 })
  const keys = Array.from({ length: 1_005 }, (_, at) => `k${at}`)
  await cluster.send(
    'many.dead',
    failed('many', keys).map((letter) => ({ ...letter, partition: 0 })),
  )
  expect((await tab.open('/dead-letters/many.dead')).text).toMatch(
    /The counts omit 5 older offsets.* The newest 100 of 1,000/,
  )
  const response = await fetch(`${site.url}/dead-letters/many.dead`, { headers: { accept: 'application/json' } })
  expect(await response.json()).toMatchObject({
    total: 1_000,
    unread: 5,
    records: { length: 100, 0: { offset: 1_004 } },
  })
})

test('a preview uses the schema that a header names, however large the other headers are', async () => {
  const { admin } = schemaRegistry({ url: cluster.registry })
  const id = await admin.register('parcels-value', {
    schema: { type: 'enum', name: 'State', symbols: ['PACKED', 'SHIPPED'] },
  })
  const header = Buffer.of(0, 0, 0, 0, id)
  const headers = { __key_schema_id: header, __value_schema_id: header, trace: 'f'.repeat(10_000) }
  const letter = deadLetter({ key: Buffer.of(0), value: Buffer.of(2), headers }, { origin: 'parcels', message: 'late' })
  const { text } = await tab.open(await prepare('parcels', [letter]))
  expect(text).toMatch(/PACKED.*SHIPPED/)
})
