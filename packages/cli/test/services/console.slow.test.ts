import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../cli-process.ts'
import { connectTo, run } from '../command.ts'
import { Running } from '../running-server.ts'

const ANYWHERE = ['--listener', '127.0.0.1:0']

/** Returns the topic names that the console shows, or the HTTP status if the request fails. */
async function topicsAt(url: string, cookie = ''): Promise<readonly string[] | number> {
  const answer = await fetch(`${url}/topics`, { headers: { accept: 'application/json', cookie } })
  if (answer.status !== 200) return answer.status
  return ((await answer.json()) as { readonly topics: readonly { readonly name: string }[] }).topics.map(
    ({ name }) => name,
  )
}

it('shows a cluster, even one that starts later or is temporarily down', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  const at = connectTo(await cluster.addApplication({ kind: 'console' }))
  await cluster.stop(1)
  await using console = new Running('console', ...at, ...ANYWHERE)
  const url = await console.url()
  const page = async (): Promise<string> => (await fetch(`${url}/topics`)).text()
  await expect.poll(page).toContain('The cluster cannot be reached.')
  await console.line('the cluster cannot be reached yet, retrying')
  await cluster.start(1)
  await expect.poll(() => topicsAt(url)).toEqual(['orders'])
  const taken = await runProcess(['console', ...at, '--listener', new URL(url).host])
  expect(taken).toMatchObject({ code: 1, stderr: expect.stringMatching(/port is in use[^]*--listener HOST:PORT/) })
  expect(await console.end()).toBe(0)
})

it('lets users log in with their cluster credentials, and shows only what they may see', async () => {
  const users = { console: 'its:own', ada: 'pass:word' }
  const directory = mkdtempSync(join(tmpdir(), 'millrace-console-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using cluster = await createTestCluster({
    users,
    topics: { orders: {}, salaries: {} },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:console',
    },
  })
  const orders = { resourceType: 'topic', resourceName: 'orders', principal: 'User:ada' } as const
  await cluster.client.admin.acls.create([{ ...orders, operation: 'read' }])
  writeFileSync(join(directory, 'authority.pem'), cluster.ca ?? '')
  const config = (password: string): string => {
    const path = join(directory, `${password.length}.properties`)
    const lines = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="console" password="${password}";`,
      `ssl.truststore.location=${join(directory, 'authority.pem')}`,
    ]
    writeFileSync(path, lines.join('\n'))
    return path
  }
  const at = ['-b', cluster.bootstrap.join(), '--login', ...ANYWHERE, '--command-config']
  await using console = new Running('console', ...at, config(users.console))
  const url = await console.url()
  const enter = (user: string, password: string): Promise<Response> =>
    fetch(`${url}/login`, { method: 'POST', body: new URLSearchParams({ user, password }), redirect: 'manual' })
  expect(await topicsAt(url)).toBe(401)
  expect((await enter('ada', 'wrong')).status).toBe(401)
  // These credentials are wrong and must be rejected. Joined with a colon, as in HTTP Basic authentication, they give
  // the same string as the valid credentials.
  expect((await enter('ada:pass', 'word')).status).toBe(401)
  const cookie = (await enter('ada', users.ada)).headers.get('set-cookie')?.split(';')[0]
  await expect.poll(() => topicsAt(url, cookie)).toEqual(['orders'])
  const refused = await runProcess(['console', ...at, config('wrong')])
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('console') })
})

it('requires a login on a network address if it has credentials, and TLS for the passwords', async () => {
  await using cluster = await createTestCluster({ topics: { salaries: {} }, secured: true })
  const args = ['console', ...connectTo(cluster), '--listener', '0.0.0.0:0'] as const
  expect((await runProcess(args)).stderr).toMatch(/without TLS[^]*--allow-http/)
  for (const [option, shown] of [
    ['--allow-http', 401],
    ['--no-login', ['salaries']],
  ] as const) {
    await using console = new Running(...args, option)
    const { port } = new URL(await console.url())
    await expect.poll(() => topicsAt(`http://127.0.0.1:${port}`)).toEqual(shown)
  }
})

it.each(['--registry', '--connect'])('does not lend the credentials of %s to the network', async (option) => {
  const args = ['console', '-b', '127.0.0.1:1', '--listener', '0.0.0.0:0', option, 'http://ada:secret@127.0.0.1:1']
  expect((await runProcess(args)).stderr).toMatch(/requires a cluster with password authentication[^]*--no-login/)
})

it('says what it needs for logins', async () => {
  const { code, stderr } = await run(['console', '--login', ...ANYWHERE])
  expect([code, stderr]).toEqual([
    1,
    expect.stringMatching(/requires a cluster with password authentication[^]*--command-config/),
  ])
})
