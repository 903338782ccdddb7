import { type Client, createClient } from '@millrace/client'
import { missingAcls } from '@millrace/diagnostics'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ConnectWatch } from '../../src/connect/connect-watch.ts'
import { Topologies } from '../../src/connect/topologies.ts'
import type { PageRequest } from '../../src/pages/page.ts'
import { changeConnector } from '../../src/pages/pipeline/connector-actions.ts'
import { connectorsFor } from '../../src/pages/pipeline/connectors.ts'
import { pipelinePage } from '../../src/pages/pipeline/pipeline-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { snapshot } from '../snapshot.ts'
import { startDrawnWorker } from './shop-connectors.ts'

let cluster: TestCluster
let worker: Awaited<ReturnType<typeof startDrawnWorker>>
const clients: Client[] = []

beforeAll(async () => {
  worker = await startDrawnWorker()
  cluster = await createTestCluster({
    users: { ada: 'a', eve: 'e', guest: 'g' },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ada',
    },
  })
  const rule = { resourceType: 'cluster', resourceName: 'kafka-cluster', patternType: 'literal', host: '*' } as const
  await cluster.client.admin.acls.create([
    { ...rule, principal: 'User:eve', operation: 'describe', permission: 'allow' },
  ])
})

afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()))
  worker.close()
  await cluster.close()
})

function requestOf(user: string, password: string): PageRequest {
  const client = createClient({
    bootstrap: cluster.bootstrap,
    tls: { ca: cluster.ca ?? '' },
    sasl: { mechanism: 'PLAIN', username: user, password },
  })
  clients.push(client)
  const connect = new ConnectWatch({ client, groups: () => [], urls: [worker.url], report: () => undefined })
  const programs = { connect, topologies: new Topologies() }
  return requestFor(snapshot(), { visitor: new Visitor({ name: user, client, mayChange: true }), programs })
}

const restart = (request: PageRequest): Promise<unknown> =>
  changeConnector.make({
    ...request,
    params: { connector: 'search-index' },
    form: { change: 'try', task: '1', workers: worker.url, seen: 'RUNNING' },
  })

it("lets users restart tasks if they may alter the cluster's settings", async () => {
  expect(await restart(requestOf('ada', 'a'))).toMatchObject({ message: 'Task 1 of search-index is restarting.' })
  expect(worker.changes).toEqual(['POST /connectors/search-index/tasks/1/restart'])
})

it('only shows connectors to people who may see the cluster', async () => {
  const eve = requestOf('eve', 'e')
  expect(await connectorsFor(eve)).toHaveLength(5)
  await expect(restart(eve)).rejects.toMatchObject({ status: 403, message: 'eve may not change connectors.' })
  expect(worker.changes).toHaveLength(1)
})

it('names the ACL that hides connectors, and does not claim that there are none', async () => {
  const text = textOf(await pipelinePage.show(requestOf('guest', 'g')))
  expect(text).toContain('There are no connectors or streams applications that you may see.')
  expect(text).toContain('millrace acl add --user guest --group GROUP --allow describe')
  expect(textOf(await pipelinePage.show(requestOf('eve', 'e')))).not.toContain('--group GROUP')
})

it('names the group ACL of a console that can list no group', async () => {
  const missing = await missingAcls(requestOf('guest', 'g').visitor.client.admin, { groups: true })
  expect(missing.flatMap((error) => error.missing)).toContainEqual({
    resourceType: 'group',
    resourceName: '*',
    operation: 'describe',
  })
})

it('shows nothing to others', async () => {
  expect(await connectorsFor(requestOf('guest', 'g'))).toEqual([])
})
