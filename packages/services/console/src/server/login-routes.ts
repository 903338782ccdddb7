import { html, type Markup } from '@millrace/base'
import type { FastifyInstance } from 'fastify'
import { renderDocument } from '../frame/document.ts'
import { buildUrl } from '../pages/page.ts'
import type { Sessions } from '../visitors/sessions.ts'
import type { Assets } from './assets.ts'
import { clearedCookie, cookieWith, readSecret } from './cookies.ts'
import { type ConsolePeers, logOutAtPeer } from './forwarding.ts'

interface LoginForm {
  readonly user?: string
  readonly password?: string
  readonly to?: string
  /** Whether the user submitted a change after the session expired. */
  readonly ended?: string
}

/** The maximum length of the URL to return to after login. A longer one would not fit in a request. */
const MAX_CHARACTERS = 10_000
const ENDED = 'Your session has expired, so nothing was changed. Log in and try again.'

/** Returns the URL of the login page, which redirects back to `to` afterwards. */
export function loginUrl(to: string, { isChange = false } = {}): string {
  const isKept = to !== '/' && encodeURIComponent(to).length <= MAX_CHARACTERS
  return buildUrl(['login'], { ended: isChange ? 1 : null, to: isKept ? to : null })
}

interface LoginDeps {
  readonly sessions: Sessions
  readonly assets: Assets
  readonly peers: ConsolePeers | undefined
}

/** The login routes. Users authenticate with their cluster credentials. */
export function addLogin(server: FastifyInstance, { sessions, assets, peers }: LoginDeps): void {
  const page = async (form: LoginForm, refusal: string | null): Promise<string> =>
    renderDocument('Log in', loginForm(form, refusal), {
      style: assets.style,
      script: await assets.scriptUrl(),
    })
  server.get<{ Querystring: LoginForm }>('/login', async ({ query: { to = '/', ended } }, reply) =>
    reply.type('text/html; charset=utf-8').send(await page({ to }, ended === undefined ? null : ENDED)),
  )
  server.post<{ Body: LoginForm | null }>('/login', async (request, reply) => {
    const { body, ip: host, socket } = request
    const { user = '', password = '', to = '/' } = body ?? {}
    const { certificateSubject } = socket as { readonly certificateSubject?: string }
    const entered = await sessions.logIn({ user, password, host, certificateSubject })
    if ('refusal' in entered)
      return reply
        .code(401)
        .type('text/html; charset=utf-8')
        .send(await page({ user, to }, entered.refusal))
    // The new cookie replaces the old one, so the user could no longer log out of the old session.
    await Promise.all([sessions.logOut(readSecret(request)), peers && logOutAtPeer(request, peers)])
    const cookie = cookieWith({ secret: entered.secret, nodeId: peers?.nodeId }, request)
    return reply.header('set-cookie', cookie).redirect(ownUrl(to), 303)
  })
  server.post('/logout', async (request, reply) => {
    await sessions.logOut(readSecret(request))
    return reply.header('set-cookie', clearedCookie(request)).redirect('/login', 303)
  })
}

/** Reduces a URL to a local path, to prevent an open redirect after login. */
function ownUrl(to: string): string {
  const base = 'http://console'
  const url = URL.canParse(to, base) ? new URL(to, base) : null
  if (url === null || url.origin !== base) return '/'
  // Collapse leading slashes, because `//host` would point to another server.
  return `${url.pathname.replace(/^\/+/, '/')}${url.search}`
}

function loginForm({ user = '', to = '/' }: LoginForm, refusal: string | null): Markup {
  return html`<main id="main" class="login">
    <h1>Log in</h1>
    <p class="soft">Use your cluster credentials. Your ACLs determine what you can view and change.</p>
    ${refusal !== null && html`<p class="note err" role="alert">${refusal}</p>`}
    <form method="post" action="/login">
      <input type="hidden" name="to" value="${to}" />
      <label for="user">User</label>
      <input id="user" name="user" value="${user}" autocomplete="username" required autofocus />
      <label for="password">Password</label>
      <input id="password" name="password" type="password" autocomplete="current-password" required />
      <button class="go">Log in</button>
    </form>
  </main>`
}
