import { once } from 'node:events'
import { type ApplicationKind, aclsFor, type MissingPermission, type NewAcl } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { startProcess } from '../cli-process.ts'
import { connectTo, run } from '../command.ts'
import { Running } from '../running-server.ts'

const KINDS = ['registry', 'console', 'monitor'] as const satisfies readonly ApplicationKind[]
const SERVE = ['--login', '--listener', '127.0.0.1:0']
const CASES = KINDS.flatMap((kind) =>
  aclsFor({ user: 'nobody', kind }).map(({ resourceType, operation }) => ({ kind, resourceType, operation })),
)

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ acls: [], http: true, topics: { orders: { records: [{ value: 'tea' }] } } })
  await cluster.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
})
afterAll(() => cluster.close())

/** Starts a service of this kind. The returned function gives the service's output so far. */
function started(kind: (typeof KINDS)[number], login: readonly string[]): () => Promise<string> {
  if (kind === 'monitor')
    return async () => {
      const commands = [['doctor'], ['group', 'lag', 'billing'], ['group', 'describe', 'billing']]
      const results = await Promise.all(commands.map((command) => run([...command, ...login])))
      return results.map(({ stdout, stderr }) => stdout + stderr).join()
    }
  const child = startProcess(kind, '--json', ...SERVE, ...login)
  const closed = once(child, 'close')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await closed
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  return async () => output
}

function commandsIn(output: string): readonly string[] {
  return [...new Set(output.match(/millrace acl add --user [^"\n]*?--allow [a-z-]+/g))]
}

it.each(CASES)('a $kind without $operation on its $resourceType names that ACL', async ({ kind, ...removed }) => {
  const { admin } = cluster.client
  const login = await cluster.addApplication({ kind })
  const acl = aclsFor({ user: login.user, kind }).find(
    ({ resourceType, operation }) => resourceType === removed.resourceType && operation === removed.operation,
  ) as Required<NewAcl>
  await admin.acls.delete([acl])
  if (acl.operation === 'create') await admin.deleteTopic(acl.resourceName).catch(() => undefined)
  const output = started(kind, connectTo(login))
  // Expect the hint to name only group `billing`, because that is the group that the monitor describes.
  const resourceName = kind === 'monitor' && acl.resourceType === 'group' ? 'billing' : acl.resourceName
  const command = grantCommand(acl.principal, { ...acl, resourceName } as MissingPermission)
  await expect.poll(async () => commandsIn(await output()), { timeout: 60_000 }).toContain(command)
})

it('the ACLs of each kind suffice, and a console shows the one that is removed while it runs', async () => {
  const monitor = connectTo(await cluster.addApplication({ kind: 'monitor' }))
  expect(await started('monitor', monitor)()).not.toMatch(/authorized|not checked/i)
  const producer = await cluster.addApplication({ kind: 'producer', topics: ['orders'] })
  await using registry = new Running(
    'registry',
    ...SERVE,
    ...connectTo(await cluster.addApplication({ kind: 'registry' })),
  )
  const { sasl } = producer.connection
  const authorization = `Basic ${btoa(sasl && 'password' in sasl ? `${producer.user}:${String(sasl.password)}` : '')}`
  const registered = await fetch(`${await registry.url()}/subjects/orders-value/versions`, {
    method: 'POST',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify({ schema: '"int"' }),
  })
  expect(registered.status).toBe(200)

  const login = await cluster.addApplication({ kind: 'console' })
  await using console = new Running('console', '--listener', '127.0.0.1:0', ...connectTo(login))
  const url = await console.url()
  const page = async (path: string): Promise<string> => (await fetch(`${url}${path}`)).text()
  await expect.poll(() => page('/groups')).toContain('billing')
  expect(await page('/brokers')).not.toContain('authorized')
  expect(JSON.stringify([registry.lines, console.lines])).not.toContain('authorized')
  await cluster.client.admin.acls.delete([{ principal: `User:${login.user}`, resourceType: 'topic' }])
  await expect
    .poll(() => page('/topics'), { timeout: 60_000, interval: 500 })
    .toMatch(new RegExp(`acl add --user ${login.user} --topic \\S+ --allow describe<`))
})
