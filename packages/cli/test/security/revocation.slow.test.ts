import { type IncomingMessage, request } from 'node:http'
import { createClient, type ScramMechanism, text } from '@millrace/client'
import { ClusterAuthenticator } from '@millrace/http-auth'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { loginAuth } from '../../src/console/login-auth.ts'
import { openConsole } from '../../src/console/open-console.ts'
import { connectTo, input, propertiesFile, run } from '../command.ts'

const [SHA_256, SHA_512] = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const cluster = await createTestCluster({
  nodes: 3,
  topics: { salaries: { partitions: 3 } },
  acls: [
    { principal: 'User:*', resourceType: 'topic', resourceName: 'salaries', operation: 'read' },
    { principal: 'User:root', resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'alter' },
  ],
})
const { connection } = cluster
const client = createClient(connection)
const sasl = { mechanism: SHA_512, username: 'console', password: 'secret' }
const authenticator = loginAuth({ ...connection, sasl }, null)
const standaloneConsole = await openConsole({
  host: '127.0.0.1',
  port: 0,
  client,
  connection,
  authenticator,
  log: new MemoryLogger(),
  schemas: null,
  serve: null,
})
afterAll(async () => {
  await standaloneConsole.close()
  await cluster.close()
})

/** Waits until every node has applied the changes so far. */
async function settle(): Promise<void> {
  const indexes = () => [1, 2, 3].map((id) => cluster.node(id).broker?.context.image.index ?? 0)
  const latest = Math.max(...indexes())
  await expect.poll(() => Math.min(...indexes())).toBeGreaterThanOrEqual(latest)
}

async function user(args: readonly string[], password = ''): Promise<void> {
  expect(await run(['user', ...args, ...connectTo(cluster)], input([`${password}\n`]))).toMatchObject({ code: 0 })
  await settle()
}

const sendToAll = (value: string) =>
  cluster.send(
    'salaries',
    [0, 1, 2].map((partition) => ({ partition, value })),
  )

/** Starts a consumer that can log in only until it has read from every node, so that it cannot hide a reconnect. */
async function reader(username: string, secret: string, mechanism: ScramMechanism = SHA_512) {
  let password = secret
  const client = createClient({ ...cluster.connection, sasl: { mechanism, username, password: () => password } })
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  const state = { seen: [] as unknown[], error: '' }
  const read = async (): Promise<void> => {
    for await (const { value } of client.consumer({ assign: [{ topic: 'salaries' }], value: text }))
      state.seen.push(value)
  }
  read().catch((error: Error) => (state.error = error.message))
  const receives = async (value: string): Promise<void> => {
    await sendToAll(value)
    await expect.poll(() => state.seen.filter((seen) => seen === value), { timeout: 20_000 }).toHaveLength(3)
  }
  await receives(`hello ${username} ${mechanism}`)
  password = 'forgotten'
  const isCutOff = async (): Promise<void> => {
    await sendToAll(`secret from ${username}`)
    await expect.poll(() => state.error, { timeout: 20_000 }).toContain('invalid credentials')
    expect(state.seen).not.toContain(`secret from ${username}`)
  }
  return { state, receives, isCutOff }
}

/** Logs in to the console, and returns a function that reports the status of a page. */
async function consoleSession(name: string, password: string): Promise<() => Promise<number>> {
  const { headers } = await send('/login', { method: 'POST', body: `user=${name}&password=${password}` })
  const cookie = headers['set-cookie']?.[0]?.split(';')[0] ?? ''
  return async () => (await send('/topics', { cookie })).statusCode ?? 0
}

function send(path: string, { method = 'GET', body = '', cookie = '' }): Promise<IncomingMessage> {
  const headers = { cookie, 'content-type': 'application/x-www-form-urlencoded' }
  return new Promise((resolve, reject) =>
    request(new URL(path, standaloneConsole.url), { method, headers }, (response) => resolve(response.resume()))
      .on('error', reject)
      .end(body),
  )
}

it.each([
  ['removed', ['remove', 'removed', '--yes']],
  ['changed', ['add', 'changed']],
])('a %s password ends its connections and sessions, and no others', async (name, command) => {
  const other = `${name}-not`
  for (const each of [name, other]) await user(['add', each], 'secret')
  const [revoked, innocent] = [await reader(name, 'secret'), await reader(other, 'secret')]
  const pages = [await consoleSession(name, 'secret'), await consoleSession(other, 'secret')]
  const standalone = new ClusterAuthenticator({ connection: { ...cluster.connection, sasl } })
  const logIn = (each: string) => standalone.checkLogin({ scheme: 'basic', user: each, password: 'secret' })
  expect(await logIn(name)).toEqual({ user: name })
  expect(await Promise.all(pages.map((status) => status()))).toEqual([200, 200])

  await user(['add', other], 'secret')
  await user(command, 'another')
  await expect.poll(() => Promise.all(pages.map((status) => status())), { timeout: 10_000 }).toEqual([303, 200])
  await revoked.isCutOff()
  await innocent.receives(`still there, ${other}`)
  await expect.poll(() => logIn(name), { timeout: 10_000 }).toEqual({ problem: 'needs login' })
  expect(await logIn(other)).toEqual({ user: other })
})

it('a password is rotated without an outage by way of the other mechanism', async () => {
  await user(['add', 'app'], 'old')
  const before = await reader('app', 'old')
  await user(['add', 'app', '--mechanism', SHA_256], 'new')
  const after = await reader('app', 'new', SHA_256)
  await before.receives('during the rotation')
  await user(['add', 'app'], 'new')
  await before.isCutOff()
  await after.receives('after the rotation')
  expect(after.state.error).toBe('')
})

it('administrators can change and remove their own password', async () => {
  await user(['add', 'root'], 'first')
  const as = (password: string) => [
    '--command-config',
    propertiesFile({
      connection,
      clientProperties: {
        ...cluster.clientProperties,
        'sasl.mechanism': SHA_256,
        'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="root" password="${password}";`,
      },
    }),
  ]
  expect(await run(['user', 'add', 'root', ...as('first')], input(['second\n']))).toMatchObject({ code: 0 })
  await settle()
  expect(await run(['user', 'remove', 'root', '--yes', ...as('second')])).toMatchObject({ code: 0 })
  await settle()
  expect((await cluster.client.admin.scram.list()).map((entry) => entry.user)).not.toContain('root')
})
