import { count, streams } from '@millrace/streams'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Change, type ChangeResult, nameLink, type Page } from '../../src/pages/page.ts'
import { createTopic, newTopicPage } from '../../src/pages/topic/create/new-topic-page.ts'
import { deleteRecords } from '../../src/pages/topic/partitions/delete-records.ts'
import { deleteTopic } from '../../src/pages/topic/partitions/delete-topic.ts'
import { partitionsPage } from '../../src/pages/topic/partitions/partitions-page.ts'
import { raisePartitions } from '../../src/pages/topic/partitions/raise-partitions.ts'
import { changeSetting, settingsPage } from '../../src/pages/topic/settings/settings-page.ts'
import { errorView } from '../../src/server/problems.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

type Fields = Readonly<Record<string, string>>

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
})
afterAll(() => cluster.close())

function requestOf(name: string, query: Fields, mayChange = true) {
  const visitor = new Visitor({ name: null, client: cluster.client, mayChange })
  return requestFor(snapshot(), { params: { topic: name }, query, visitor, nowMs: Date.now() })
}

async function openPage(page: Page, topicName: string, query: Fields = {}): Promise<{ text: string; fields: Fields }> {
  const view = await page.show(requestOf(topicName, query))
  const fields = view.main.text.matchAll(/type="hidden" name="([^"]*)" value="([^"]*)"/g)
  return { text: textOf(view), fields: Object.fromEntries(Array.from(fields, ([, name, value]) => [name, value])) }
}

function make(change: Change, name: string, form: Fields): Promise<ChangeResult> {
  return change.make({ ...requestOf(name, {}), form })
}

it('names a streams application that added partitions would stop', async () => {
  const app = streams('mileage')
  app.stream('positions').aggregate('totals', { n: count() })
  for (const name of ['positions', 'mileage-topology']) await cluster.client.admin.createTopic({ name, partitions: 1 })
  await cluster.send('mileage-topology', [{ value: JSON.stringify(app.describe('json')) }])
  const { text } = await openPage(partitionsPage, 'positions', { change: 'partitions', to: '2' })
  expect(text).toContain(': the streams application mileage will stop.')
})

describe('a setting', () => {
  it('is changed after its effect was shown, with the value that the person has seen', async () => {
    await cluster.client.admin.createTopic({ name: 'kept' })
    const { text, fields } = await openPage(settingsPage, 'kept', { change: 'retention.ms', to: '3d' })
    expect(text).toMatch(/retention.ms 7 days 3 days Records older than 3 days are deleted \(about 0 records now\)/)
    expect(text).toMatch(/the newest segment stays until it has 1.* GB \(segment.bytes\) or is 7 days old/)
    expect(text).toContain('millrace topic alter kept --config retention.ms=259200000')
    expect((await make(changeSetting, 'kept', fields)).message).toBe('retention.ms of kept is 3 days now.')
    expect((await openPage(settingsPage, 'kept')).text).toMatch(/retention.ms 3 days 7 days Change/)
    await expect(make(changeSetting, 'kept', fields)).rejects.toThrow('it is 3 days now')
    const { fields: reset } = await openPage(settingsPage, 'kept', { change: 'retention.ms', reset: '1' })
    await make(changeSetting, 'kept', reset)
    expect((await openPage(settingsPage, 'kept')).text).toContain('This topic has no overrides')
  })

  it('of a compacted topic deletes records only together with the policy delete', async () => {
    await cluster.client.admin.createTopic({ name: 'table', configs: { 'cleanup.policy': 'compact' } })
    await cluster.send('table', [{ key: 'k', value: 'v', timestamp: 1 }])
    const shorter = await openPage(settingsPage, 'table', { change: 'retention.ms', to: '1h' })
    expect(shorter.text).toContain('1 h The topic is only compacted, so this deletes nothing')
    const both = await openPage(settingsPage, 'table', { change: 'cleanup.policy', to: 'compact,delete' })
    expect(both.text).toContain('are deleted (about 1 record now). That includes the latest record of a key.')
  })

  it('is not changed if another change has given it another effect, but is after an unrelated one', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'users', configs: { 'cleanup.policy': 'compact' } })
    const { fields } = await openPage(settingsPage, 'users', { change: 'retention.ms', to: '1s' })
    await admin.alterTopicConfigs('users', { 'cleanup.policy': 'compact,delete' })
    await expect(make(changeSetting, 'users', fields)).rejects.toThrow('no longer has the effect that you saw')
    const again = await openPage(settingsPage, 'users', { change: 'retention.ms', to: '1h' })
    await admin.alterTopicConfigs('users', { 'compression.type': 'gzip' })
    await cluster.send('users', [{ key: 'k', value: 'v', timestamp: 1 }])
    expect((await make(changeSetting, 'users', again.fields)).message).toBe('retention.ms of users is 1 h now.')
  })

  it('reads a retention as the form for a new topic does, and begins with a value that it accepts', async () => {
    await cluster.client.admin.createTopic({ name: 'typed' })
    const preview = async (to: string) => (await openPage(settingsPage, 'typed', { change: 'retention.ms', to })).text
    expect(await preview('7')).toContain('has no unit. Do you mean 7 days, or 7 hours?')
    expect(await preview('1 month')).toContain('Write it in days or hours')
    expect(await preview('forever')).toContain('--config retention.ms=-1')
    expect((await settingsPage.show(requestOf('typed', { change: 'retention.ms' }))).main.text).toContain('value="7d"')
    expect(await preview('7d')).toContain('It has this value already.')
  })

  it('protects a topic from deletion at once', async () => {
    await cluster.client.admin.createTopic({ name: 'safe' })
    const { fields } = await openPage(settingsPage, 'safe', { change: 'delete.protection', to: 'true' })
    await make(changeSetting, 'safe', fields)
    const view = await partitionsPage.show(requestOf('safe', { change: 'topic' }))
    expect(textOf(view)).toContain('Not possible: the topic has delete.protection=true')
    expect(view.main.text).not.toContain('method="post"')
  })

  it('of the topic can be removed although the default is the same', async () => {
    await cluster.client.admin.createTopic({ name: 'same', configs: { 'retention.ms': '604800000' } })
    const { fields } = await openPage(settingsPage, 'same', { change: 'retention.ms', reset: '1' })
    expect((await make(changeSetting, 'same', fields)).message).toBe('retention.ms of same was reset to its default.')
    const again = await openPage(settingsPage, 'same', { change: 'retention.ms', reset: '1' })
    expect(again.text).toContain('It has this value already.')
  })

  it('that the cluster would refuse has the reason instead of a button', async () => {
    await cluster.client.admin.createTopic({ name: 'strict' })
    const { text } = await openPage(settingsPage, 'strict', { change: 'cleanup.policy', to: 'sometimes' })
    expect(text).toContain('Not possible:')
    expect(text).not.toContain('Set to sometimes')
    const more = await openPage(settingsPage, 'strict', { change: 'min.insync.replicas', to: '3' })
    expect(more.text).toContain('the topic has 1 replica, so all writes with acks=all would be rejected')
  })
})

describe('partitions', () => {
  it('are added after a preview of the effect', async () => {
    await cluster.client.admin.createTopic({ name: 'small', partitions: 2 })
    const { text, fields } = await openPage(partitionsPage, 'small', { change: 'partitions', to: '5' })
    expect(text).toContain('Partitions 2 5')
    expect((await make(raisePartitions, 'small', fields)).message).toBe('small has 5 partitions now.')
    await expect(make(raisePartitions, 'small', fields)).rejects.toThrow('small has 5 partitions now.')
  })
})

describe('records', () => {
  it('are deleted up to those that the person has seen', async () => {
    const { client } = cluster
    await client.admin.createTopic({ name: 'old', partitions: 2 })
    const write = (partition: number, value: string) => client.producer().send({ topic: 'old', partition, value })
    for (const value of ['a', 'b', 'c']) await write(1, value)
    const { text, fields } = await openPage(partitionsPage, 'old', { change: 'records', before: 'all' })
    expect(text).toContain('Start offset of partition 1 0 3 3 records of 1 partition are deleted.')
    await write(1, 'new')
    await make(deleteRecords, 'old', fields)
    expect(await client.admin.offsets('old', 1)).toEqual({ earliest: 3, latest: 4 })
  })

  it('that are newer than a time stay', async () => {
    const { client } = cluster
    await client.admin.createTopic({ name: 'dated', partitions: 2 })
    const times = ['2026-01-01', '2026-01-03'].map((day) => Date.parse(day))
    for (const partition of [0, 1])
      for (const timestamp of partition === 0 ? times : times.slice(0, 1))
        await client.producer().send({ topic: 'dated', partition, value: 'v', timestamp })
    const { fields } = await openPage(partitionsPage, 'dated', { change: 'records', before: '2026-01-02' })
    expect(fields['offsets']).toBe('0:1,1:1')
  })
})

describe('a topic', () => {
  it('is created with what was typed', async () => {
    const typed = { name: 'orders.v2', partitions: '6', kept: '3 days', policy: 'compact,delete' }
    const { text, fields } = await openPage(newTopicPage, '', typed)
    expect(text).toMatch(/millrace topic create orders.v2 --partitions 6 --config cleanup.policy=compact,delete/)
    expect((await make(createTopic, '', fields)).to).toBe('/topics/orders.v2')
    expect((await cluster.client.admin.describeTopic('orders.v2')).partitions).toHaveLength(6)
    expect((await openPage(newTopicPage, '', typed)).text).toContain('Not possible:')
  })

  it.each([
    ['7', 'has no unit. Do you mean 7 days, or 7 hours?'],
    ['1 month', 'Write it in days or hours'],
    ['forever', 'Retention: no limit. millrace topic create later --config retention.ms=-1'],
  ])('with the retention %s says: %s', async (kept, text) => {
    expect((await openPage(newTopicPage, '', { name: 'later', kept })).text).toContain(text)
  })

  it('named new is linked to its records, and not to the form for a new topic', async () => {
    expect((await make(createTopic, '', { name: 'new' })).to).toBe('/topics/new/messages')
    expect(nameLink('topics', 'new').text).toContain('href="/topics/new/messages"')
  })

  it('is deleted only if its name is typed, and not if it has been recreated', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'gone' })
    const { fields } = await openPage(partitionsPage, 'gone', { change: 'topic' })
    await expect(make(deleteTopic, 'gone', { ...fields, name: 'gon' })).rejects.toThrow('was not deleted')
    await admin.deleteTopic('gone')
    await admin.createTopic({ name: 'gone' })
    await expect(make(deleteTopic, 'gone', { ...fields, name: 'gone' })).rejects.toThrow('was recreated')
    const { fields: current } = await openPage(partitionsPage, 'gone', { change: 'topic' })
    await make(deleteTopic, 'gone', { ...current, name: 'gone' })
    await expect(admin.describeTopic('gone')).rejects.toThrow('gone')
  })

  it('that was protected since the preview is not deleted, which is a conflict and no server error', async () => {
    await cluster.client.admin.createTopic({ name: 'guarded' })
    const { fields } = await openPage(partitionsPage, 'guarded', { change: 'topic' })
    await cluster.client.admin.alterTopicConfigs('guarded', { 'delete.protection': 'true' })
    const answer = await make(deleteTopic, 'guarded', { ...fields, name: 'guarded' }).catch(errorView)
    expect(answer).toMatchObject({ status: 409, data: { error: expect.stringContaining('delete.protection') } })
  })

  it('that was protected since the preview keeps its records', async () => {
    await cluster.client.admin.createTopic({ name: 'ledger', partitions: 1 })
    await cluster.send('ledger', [{ value: 'a' }])
    const { text, fields } = await openPage(partitionsPage, 'ledger', { change: 'records', before: 'all' })
    expect.soft(text).toContain('1 record of 1 partition is deleted.')
    await cluster.client.admin.alterTopicConfigs('ledger', { 'delete.protection': 'true' })
    await expect(make(deleteRecords, 'ledger', fields)).rejects.toThrow('delete.protection')
    expect(await cluster.records('ledger')).toHaveLength(1)
  })

  it('is previewed with the records that it has now, and is not deleted if more have come since', async () => {
    await cluster.client.admin.createTopic({ name: 'young', partitions: 1 })
    const { topicId: id } = await cluster.client.admin.describeTopic('young')
    const empty = topic('young', {
      id,
      recordsPerSecond: 0,
      partitions: [partition(0, { startOffset: 0, endOffset: 0 })],
    })
    await cluster.send('young', [{ value: 'a' }, { value: 'b' }])
    const view = await partitionsPage.show({
      ...requestOf('young', { change: 'topic' }),
      snapshot: snapshot({ topics: [empty] }),
    })
    expect(textOf(view)).toContain('It is deleted with its 2 records.')
    const { fields } = await openPage(partitionsPage, 'young', { change: 'topic' })
    await cluster.send('young', [{ value: 'c' }])
    await expect(make(deleteTopic, 'young', { ...fields, name: 'young' })).rejects.toThrow(
      'has got 1 record since the preview',
    )
  })

  it('cannot be changed in a read-only console without a login', async () => {
    await cluster.client.admin.createTopic({ name: 'shown' })
    const view = await partitionsPage.show(requestOf('shown', { change: 'topic' }, false))
    expect(textOf(view)).toContain('This console is read-only')
    expect(view.main.text).not.toContain('method="post"')
  })
})
