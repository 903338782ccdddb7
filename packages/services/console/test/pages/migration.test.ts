import { expect, it } from 'vitest'
import { migrationPage } from '../../src/pages/migration/migration-page.ts'
import { requestFor, textOf } from '../pages.ts'
import { broker, partition, snapshot, topic } from '../snapshot.ts'

const copied = (name: string, promoted = false) =>
  topic(name, {
    partitions: [partition(0)],
    settings: new Map([
      ['mirror.source', `hSsoLmkSRlCYXSPjO1mLDw:old-${name}`],
      ...(promoted ? [['mirror.promoted', 'true'] as const] : []),
    ]),
  })

function request(answers: readonly object[], names: readonly string[], promoted = false): Promise<string> {
  const copies = answers.map((response, at) => ({
    topic: names[at],
    partition: 0,
    behindMs: 0,
    problem: null,
    warning: null,
    ...response,
  }))
  const nodes = { get: async () => JSON.stringify({ node: 1, problem: null, copies }) }
  const request = requestFor(
    snapshot({ brokers: [broker(1)], topics: [...new Set(names)].map((name) => copied(name, promoted)) }),
  )
  return migrationPage.show({ ...request, cluster: { ...request.cluster, nodes } }).then(textOf)
}

it('shows the progress of mirror topics, worst first, and the next step', async () => {
  const stopped = { state: 'stopped', endOffset: 90, sourceEnd: 80, problem: 'the source has lost records' }
  const inStep = { state: 'in step', endOffset: 70, sourceEnd: 70 }
  const text = await request([inStep, stopped], ['orders', 'prices'])
  expect(text).toMatch(
    /^1 copy of 2 stopped\. .*prices old-prices stopped prices-0: the source has lost records 0 .*orders old-orders in step 0/,
  )
  expect(text).toContain('Delete the copies that have stopped')
  expect(await request([inStep], ['orders'])).toContain('All copies are in step. Move the groups')
  expect(await request([{ ...inStep, state: 'copying', sourceEnd: 1_070 }], ['orders'])).toMatch(
    /^1 of 1 copies are not in step yet.*copying 1,000/,
  )
  expect(await request([], ['orders'], true)).toContain('All copies are promoted.')
  expect(await request([], [])).toContain('No topic is copied from another cluster.')
})

it('names the records that the source deleted before they were copied', async () => {
  const warning = 'the source deleted offset 7 before it was copied'
  const text = await request([{ state: 'in step', endOffset: 70, sourceEnd: 70, warning }], ['orders'])
  expect(text).toContain(`in step orders-0: ${warning}`)
})

it('counts a partition once while its former leader still reports it', async () => {
  const leader = { state: 'in step', endOffset: 70, sourceEnd: 70 }
  const former = { state: 'copying', endOffset: 20, sourceEnd: 60 }
  expect(await request([leader, former], ['orders', 'orders'])).toContain('orders old-orders in step 0')
})

it('does not call a copy behind if its leader has reported nothing', async () => {
  const inStep = { state: 'in step', endOffset: 70, sourceEnd: 70 }
  expect(await request([inStep], ['orders', 'prices'])).toMatch(/^The state of 1 copy of 2 is unknown\./)
})

it('does not know the copies of a node that is starting', async () => {
  const request = requestFor(snapshot({ brokers: [broker(1)], topics: [copied('orders')] }))
  const nodes = { get: async () => '{}' }
  const view = await migrationPage.show({ ...request, cluster: { ...request.cluster, nodes } })
  expect(textOf(view)).toMatch(/^The state of 1 copy of 1 is unknown\./)
  expect(view.data).toMatchObject({ problems: [] })
})
