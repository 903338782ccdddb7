import type { ClusterSnapshot } from '@millrace/diagnostics'
import { expect, test, vi } from 'vitest'
import { parseConnectors } from '../../src/connect/connector-state.ts'
import { brokerPage } from '../../src/pages/brokers/broker-page.ts'
import { describeEffect } from '../../src/pages/brokers/moves/plan-pane.ts'
import type { ProposedPlan } from '../../src/pages/brokers/moves/plans.ts'
import { groupsPage } from '../../src/pages/groups/groups-page.ts'
import { buildView } from '../../src/pages/overview/overview-page.ts'
import type { PageRequest } from '../../src/pages/page.ts'
import { connectorPane } from '../../src/pages/pipeline/connector-pane.ts'
import type { Chosen } from '../../src/pages/pipeline/connectors.ts'
import { pipelinePage } from '../../src/pages/pipeline/pipeline-page.ts'
import { consumersPage } from '../../src/pages/topic/consumers/consumers-page.ts'
import { partitionsPage } from '../../src/pages/topic/partitions/partitions-page.ts'
import { visibleTo } from '../../src/visitors/visible.ts'
import { requestFor, show, textOf } from '../pages.ts'
import { group, partition, snapshot, topic } from '../snapshot.ts'

const UNLISTED = snapshot({ topics: [topic('orders')], gaps: [{ what: 'Groups', why: 'Broker 2 does not answer.' }] })
const UNREAD = snapshot({
  topics: [topic('orders')],
  groups: [group('billing', { unread: null, behindMs: null, topics: [] })],
})

const overview = (request: PageRequest): string => textOf(buildView({ changes: null, traffic: 'unknown' }, request))

test.each([UNLISTED, UNREAD])(
  'unreadable groups are not reported as healthy, absent or caught up, case %#',
  async (of) => {
    expect.soft(overview(requestFor(of))).toMatch(/^The state of some groups is unknown\./)
    const seen = visibleTo(of, { topics: new Set(['orders']), groups: new Set(['billing']), seesCluster: false })
    expect.soft(overview(requestFor(seen))).toMatch(/^The state of some groups is unknown\./)
    expect.soft(overview(requestFor(seen))).not.toContain('Broker 2')
    expect.soft(textOf(await show(groupsPage, of))).toMatch(/^The state of some groups is unknown\./)
    const consumers = await consumersPage.show(requestFor(of, { params: { topic: 'orders' } }))
    expect.soft(textOf(consumers)).not.toContain('No group reads')
  },
)

test('the overview gives no all-clear while workers do not answer', () => {
  const request = requestFor(snapshot())
  request.programs.connect.gaps = [{ what: 'Connectors of group workers', why: 'The worker does not answer.' }]
  expect(overview(request)).toMatch(/^The state of some connectors is unknown\./)
})

test('the pipeline is not shown as empty if groups cannot be listed, or as healthy if an application has no workers', async () => {
  const read = async (of: ClusterSnapshot): Promise<string> => {
    const request = requestFor(of)
    vi.spyOn(request.programs.connect, 'upToDate').mockResolvedValue()
    return textOf(await pipelinePage.show(request))
  }
  expect.soft(await read(UNLISTED)).toMatch(/^The state of some connectors is unknown\./)
  const stopped = group('totals', { type: 'streams', state: 'Empty', members: 0 })
  expect.soft(await read(snapshot({ groups: [stopped] }))).toContain('1 is not fully running.')
})

test('brokers and replicas are not shown as healthy while the cluster cannot be read', async () => {
  const problem = { sinceMs: 0, message: 'No broker responds.' }
  const request = requestFor(snapshot({ topics: [topic('orders')] }), {
    params: { broker: '1', topic: 'orders' },
    problem,
  })
  expect.soft(textOf(await brokerPage.show(request))).toMatch(/^The state of broker 1 is unknown\./)
  expect.soft(textOf(await partitionsPage.show(request))).toContain('the state of the replicas is unknown')
})

test('sizes and counts that are unknown are not 0', async () => {
  const partitions = [partition(0, { bytes: null, startOffset: null, endOffset: null })]
  const request = requestFor(snapshot({ topics: [topic('rejected', { partitions })] }), { params: { broker: '1' } })
  expect.soft(textOf(await brokerPage.show(request))).toContain('rejected 0 leader unknown')
  const config = { 'errors.deadletterqueue.topic.name': 'rejected' }
  const [connector] = parseConnectors({ archive: { info: { config } } })
  const pane = connectorPane({ cluster: { group: 'workers' }, connector, task: null } as Chosen, request)
  expect.soft(textOf({ main: pane })).toContain('An unknown number of records in the dead letter queue')
  const moves = [{ topic: 'rejected', partition: 0, replicas: [1], to: [2], bytes: null, copiedBytes: 0 }]
  const made = { plan: { moves, copiedBytes: 0 }, purpose: { kind: 'balance' } } as unknown as ProposedPlan
  expect.soft(describeEffect(made, 1e6)).toContain('The size of 1 partition is unknown and not counted.')
})
