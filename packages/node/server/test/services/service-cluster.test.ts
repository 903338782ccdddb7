import { type Acl, AclTable, Operation, ResourceType } from '@millrace/security'
import { expect, test } from 'vitest'
import { Channel } from '../../src/services/channel.ts'
import { nodeBridge } from '../../src/services/node-bridge.ts'
import { ServiceCluster } from '../../src/services/service-cluster.ts'

function aclOf(topic: number): Acl {
  const resource = { resourceType: ResourceType.TOPIC, resourceName: `topic-${topic}`, pattern: 'literal' } as const
  return { ...resource, principal: 'User:ada', host: '*', operation: Operation.READ, permission: 'allow' }
}

test('a refresh sees every earlier change of the ACLs, also while two services are reading older pages', async () => {
  const acls = new AclTable()
  for (let topic = 0; topic < 2500; topic++) acls.add(aclOf(topic))
  const node: Channel = new Channel((message) => void setImmediate(() => process.receive(message)))
  const process: Channel = new Channel((message) => void setImmediate(() => node.receive(message)))
  node.serve(nodeBridge({ broker: { context: { image: { acls } }, nodeStreams: {} } } as never, {}).methods)
  const services = ['console', 'registry'].map(
    (name) => new ServiceCluster({ name, node: process.remote() } as never, {} as never),
  )
  const refreshes: Promise<boolean>[] = []
  for (let topic = 0; topic < 30; topic++) {
    acls.remove(aclOf(topic))
    acls.add(aclOf(2500 + topic))
    const service = services[topic % 2]!
    const isCurrent = (): boolean =>
      !service.acls.has(aclOf(topic)) && service.acls.has(aclOf(2500 + topic)) && service.acls.size === 2500
    refreshes.push(service.refreshAcls().then(isCurrent))
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(await Promise.all(refreshes)).not.toContain(false)
})
