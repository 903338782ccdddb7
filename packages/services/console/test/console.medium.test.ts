import { MillraceError } from '@millrace/base'
import { MemoryLogger } from '@millrace/runtime'
import { type Client, createClient } from '@millrace/client'
import { afterEach, describe, expect, it } from 'vitest'
import { type Console, type LoginResult, type ConsoleAuth, startConsole } from '../src/index.ts'
import { finding, snapshot, topic, view } from './snapshot.ts'

const MARKUP = '<img src=x onerror="alert(1)">'
const open: (() => Promise<void>)[] = []

afterEach(async () => {
  for (const close of open.splice(0)) await close()
})

async function consoleWith(authenticator: ConsoleAuth, topics = [topic('orders')]): Promise<Console> {
  const watch = { ...view(snapshot({ topics })), start: () => undefined, stop: () => undefined }
  const cluster = { client: clientOfNothing(), nodes: null, authenticator }
  const started = await startConsole({ cluster, watch, log: new MemoryLogger(), host: '127.0.0.1', port: 0 })
  open.push(() => started.close())
  return started
}

/** Returns a client that points to no cluster, for tests that need a client but send no requests. */
function clientOfNothing(): Client {
  return createClient({ bootstrap: ['127.0.0.1:1'], retryTimeoutMs: 1 })
}

/** Returns a fake client whose user sees only these topics. */
function clientThatSees(...names: readonly string[]): Client {
  const admin = {
    listTopics: async () => names.map((name) => ({ name })),
    groups: { list: async () => [] },
    acls: { list: async () => [] },
  }
  return { admin, close: async () => undefined } as unknown as Client
}

const OPEN: ConsoleAuth = { kind: 'open', mayChange: false }
const LOGIN: ConsoleAuth = {
  kind: 'login',
  logIn: async ({ user, password }): Promise<LoginResult> =>
    password === 'right' ? { user, client: clientThatSees('orders') } : { refusal: 'The password is wrong.' },
}

function form(fields: Readonly<Record<string, string>>, headers: Readonly<Record<string, string>> = {}): RequestInit {
  return { method: 'POST', body: new URLSearchParams(fields), redirect: 'manual', headers }
}

describe('a page of the console', () => {
  it('shows text from the cluster as text, and forbids scripts in pages', async () => {
    const risk = finding({ brief: MARKUP, subject: { type: 'topic', name: 'orders' } })
    const { url } = await consoleWith(OPEN, [topic('orders', { risk }), topic(MARKUP)])
    const answer = await fetch(`${url}/topics?q=${encodeURIComponent('"><script>')}`)
    const all = await (await fetch(`${url}/topics`)).text()
    expect(await answer.text()).not.toContain('"><script>')
    expect(all).toContain('&lt;img src=x onerror=&quot;alert(1)&quot;&gt;')
    expect(all).not.toContain('<img')
    expect(answer.headers.get('content-security-policy')).toMatch(
      /^default-src 'none'; script-src 'self'; style-src 'self';/,
    )
  })

  it('has its data as JSON at the same address', async () => {
    const { url } = await consoleWith(OPEN, [topic('orders'), topic('payments')])
    const answer = await fetch(`${url}/topics?q=pay`, { headers: { accept: 'application/json' } })
    expect(await answer.json()).toMatchObject({ total: 2, found: 1, topics: [{ name: 'payments', partitions: 3 }] })
  })

  it('loads a style sheet and a script that browsers keep', async () => {
    const { url } = await consoleWith(OPEN)
    const page = await (await fetch(`${url}/topics`)).text()
    const [style = '', script = ''] = page.match(/\/assets\/[^"]+/g) ?? []
    for (const [path, type] of [
      [style, 'text/css; charset=utf-8'],
      [script, 'text/javascript; charset=utf-8'],
    ] as const) {
      const answer = await fetch(`${url}${path}`)
      expect(answer.headers.get('content-type')).toBe(type)
      expect(answer.headers.get('cache-control')).toContain('immutable')
      expect((await answer.text()).length).toBeGreaterThan(1_000)
    }
  })

  it('says which page does not exist', async () => {
    const { url } = await consoleWith(OPEN)
    for (const path of ['/nosuch', '/assets/1/constructor']) {
      const answer = await fetch(`${url}${path}`)
      expect([answer.status, await answer.text()]).toEqual([
        404,
        expect.stringContaining(`The console has no page ${path}.`),
      ])
    }
  })

  it('rejects requests from other sites', async () => {
    const { url } = await consoleWith(OPEN)
    const answer = await fetch(`${url}/topics`, { ...form({}), headers: { origin: 'https://example.com' } })
    expect([answer.status, await answer.text()]).toEqual([
      403,
      expect.stringContaining('Cross-origin requests from https://example.com are not allowed'),
    ])
  })
})

describe('a console with a login', () => {
  async function loggedIn(
    url: string,
    to = '/topics',
  ): Promise<{ readonly cookie: string; readonly to: string | null }> {
    const answer = await fetch(`${url}/login`, form({ user: 'ann', password: 'right', to }))
    return { cookie: answer.headers.get('set-cookie')?.split(';')[0] ?? '', to: answer.headers.get('location') }
  }

  it('sends people to the login first, and then where they wanted to go', async () => {
    const { url } = await consoleWith(LOGIN)
    const answer = await fetch(`${url}/topics?q=a`, { redirect: 'manual' })
    expect([answer.status, answer.headers.get('location')]).toEqual([303, '/login?to=%2Ftopics%3Fq%3Da'])
    expect((await loggedIn(url, '/topics?q=a')).to).toBe('/topics?q=a')
    const long = await fetch(`${url}/query?sql=${encodeURIComponent("'".repeat(3_000))}`, { redirect: 'manual' })
    expect(long.headers.get('location')).toBe('/login')
  })

  it('never redirects to another server', async () => {
    const { url } = await consoleWith(LOGIN)
    for (const to of ['https://example.com/', '//example.com', String.raw`/\example.com`, 'javascript:alert(1)'])
      expect((await loggedIn(url, to)).to).toBe('/')
    for (const to of ['/.//example.com', '/topics/..//example.com', '/%2e//example.com'])
      expect((await loggedIn(url, to)).to).toBe('/example.com')
  })

  it('says on a page why it cannot tell what a user may see', async () => {
    const refused = new MillraceError('UNREACHABLE', 'No broker answers.', { retriable: true })
    const admin = {
      listTopics: () => Promise.reject(refused),
      groups: { list: async () => [] },
      acls: { list: async () => [] },
    }
    const client = { admin, close: async () => undefined } as unknown as Client
    const { url } = await consoleWith({ kind: 'login', logIn: async ({ user }) => ({ user, client }) })
    const { cookie } = await loggedIn(url)
    const answer = await fetch(`${url}/topics`, { headers: { cookie } })
    expect([answer.status, answer.headers.get('content-type')]).toEqual([503, 'text/html; charset=utf-8'])
    expect(await answer.text()).toContain('<h1>No broker answers.</h1>')
  })

  it('explains why a login was refused', async () => {
    const { url } = await consoleWith(LOGIN)
    const answer = await fetch(`${url}/login`, form({ user: 'ann', password: 'wrong' }))
    expect([answer.status, answer.headers.get('set-cookie')]).toEqual([401, null])
    expect(await answer.text()).toContain('The password is wrong.')
  })

  it('shows only what the user may see on the cluster', async () => {
    const { url } = await consoleWith(LOGIN, [topic('orders'), topic('salaries')])
    const { cookie } = await loggedIn(url)
    const page = await (await fetch(`${url}/topics`, { headers: { cookie } })).text()
    expect(page).toContain('orders')
    expect(page).not.toContain('salaries')
  })

  it('does not end the login at a console on another port of the machine', async () => {
    const [one, other] = [await consoleWith(LOGIN), await consoleWith(LOGIN)]
    const names = [(await loggedIn(one.url)).cookie, (await loggedIn(other.url)).cookie].map(
      (cookie) => cookie.split('=')[0],
    )
    expect(new Set(names).size).toBe(2)
  })

  it('reports that nothing was changed if the session has expired, and returns to the page', async () => {
    const { url } = await consoleWith(LOGIN)
    const page = '/topics/orders/partitions?change=topic'
    const answer = await fetch(`${url}/topics/orders/delete`, form({ id: '1' }, { referer: `${url}${page}` }))
    const to = answer.headers.get('location') ?? ''
    expect([answer.status, to]).toEqual([303, `/login?ended=1&to=${encodeURIComponent(page)}`])
    expect(await (await fetch(`${url}${to}`)).text()).toContain('Your session has expired, so nothing was changed.')
  })

  it('forgets people who log out', async () => {
    const { url } = await consoleWith(LOGIN)
    const { cookie } = await loggedIn(url)
    const read = async () => (await fetch(`${url}/topics`, { headers: { cookie }, redirect: 'manual' })).status
    expect(await read()).toBe(200)
    await fetch(`${url}/logout`, form({}, { cookie }))
    expect(await read()).toBe(303)
  })
})

it('a request waits for the first snapshot', async () => {
  const first = view(snapshot())
  const watch = {
    ...first,
    snapshot: null as typeof first.snapshot,
    start: () => undefined,
    stop: () => undefined,
    markViewed: () => Boolean(setImmediate(() => (watch.snapshot = first.snapshot))),
  }
  const cluster = { client: clientOfNothing(), nodes: null, authenticator: OPEN }
  const started = await startConsole({ cluster, watch, log: new MemoryLogger(), host: '127.0.0.1', port: 0 })
  open.push(() => started.close())
  expect((await fetch(`${started.url}/topics`)).status).toBe(200)
})

it('keeps refreshing a missing page, but not the response to a rejected form', async () => {
  const { url } = await consoleWith(OPEN)
  expect(await (await fetch(`${url}/pipeline/archive`)).text()).toContain('data-refresh="10000"')
  expect(await (await fetch(`${url}/access/add`, form({}))).text()).toContain('data-refresh=""')
})
