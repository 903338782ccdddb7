import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import compress, { type FastifyCompressOptions } from '@fastify/compress'
import type { Logger } from '@millrace/base'
import type { ClusterView } from '@millrace/diagnostics'
import { isFromBrowser, localDomains, originProblem } from '@millrace/http-auth'
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import type { ConsoleCluster } from '../cluster.ts'
import type { ProgramWatches } from '../connect/connect-watch.ts'
import { frame } from '../frame/frame.ts'
import { CHANGES, PAGES } from '../pages/pages.ts'
import { type Change, fromSegment, type Page, type PageRequest, type PageView, PageError } from '../pages/page.ts'
import type { Sessions } from '../visitors/sessions.ts'
import { visibleHistory } from '../visitors/visible.ts'
import type { Visitor } from '../visitors/visitor.ts'
import { Assets } from './assets.ts'
import { readSecret } from './cookies.ts'
import { addForwarding, type ConsolePeers } from './forwarding.ts'
import { addLogin, loginUrl } from './login-routes.ts'
import { Notices } from './notices.ts'
import { unlessDown } from './outage.ts'
import { errorView, waitingView } from './problems.ts'

/**
 * A request that arrives before the first snapshot is ready polls for it. These constants set the number of polls and
 * their interval.
 */
const FIRST_WAITS = 60
const FIRST_WAIT_MS = 50
const REFRESH_WAIT_MS = 2_000
const MAX_BODY_BYTES = 1 << 20
const MAX_PARAMETER_CHARACTERS = 1_000
/** Only responses are compressed. Request decompression is off, because browsers never compress requests. */
const COMPRESSION: FastifyCompressOptions = { encodings: ['br', 'gzip'], globalDecompression: false }
const ADVICE = {
  origin: 'The console allows only same-origin requests.',
  name: 'Use the IP address or host name of the console, or enable login to allow any name.',
}
/** The content security policy. It blocks other origins, and keeps injected markup from running or loading anything. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

export interface ConsoleDeps {
  readonly cluster: ConsoleCluster
  readonly watch: ClusterView
  readonly programs: ProgramWatches
  readonly sessions: Sessions
  readonly peers?: ConsolePeers | undefined
  readonly log: Logger
}

/** Serves the pages of the console, as HTML or JSON. */
export function createConsoleServer(deps: ConsoleDeps): FastifyInstance {
  const server = fastify({
    bodyLimit: MAX_BODY_BYTES,
    forceCloseConnections: true,
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: MAX_PARAMETER_CHARACTERS },
  })
  server.removeAllContentTypeParsers()
  server.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, (_, body, done) =>
    done(null, Object.fromEntries(new URLSearchParams(body.toString()))),
  )
  const { sessions, peers } = deps
  protect(server, sessions)
  if (peers !== undefined) addForwarding(server, peers, sessions)
  server.addHook('preHandler', (request) => sessions.verify(readSecret(request)))
  const answers = new PageResponder(deps)
  server.setErrorHandler((error, request, reply) => answers.problem(error, request, reply))
  server.setNotFoundHandler(async ({ url }) => {
    throw new PageError(404, `The console has no page ${url.split('?')[0] ?? ''}.`)
  })
  // Add the routes after the compression plugin has loaded, because it does not compress the responses of routes that
  // were added earlier.
  void server.register(compress, COMPRESSION).after(() => {
    answers.assets.serve(server)
    if (sessions.hasLogin) addLogin(server, { sessions, assets: answers.assets, peers })
    for (const page of PAGES) server.get(page.path, (request, reply) => answers.page(page, request, reply))
    for (const change of CHANGES) server.post(change.path, (request, reply) => answers.change(change, request, reply))
  })
  return server
}

/**
 * Protects against DNS rebinding and cross-origin requests. Forms are accepted only from the console's own origin.
 *
 * If login is enabled, any host name is accepted, such as a proxy's. That is safe because browsers send the session
 * cookie only to the host name for which it was set.
 */
function protect(server: FastifyInstance, { hasLogin }: Sessions): void {
  const further = hasLogin ? ['*'] : []
  const names = { own: [hostname()], domains: localDomains(), further, origin: '', advice: ADVICE }
  server.addHook('onRequest', async ({ headers, method }, reply) => {
    reply
      .header('content-security-policy', POLICY)
      .header('x-content-type-options', 'nosniff')
      .header('referrer-policy', 'same-origin')
      .header('cache-control', 'no-store')
    const isForm = method !== 'GET' && method !== 'HEAD'
    const problem = isForm || isFromBrowser(headers) ? originProblem(headers, names) : null
    if (problem !== null) throw new PageError(403, problem)
  })
}

class PageResponder {
  readonly assets = new Assets()
  private readonly deps: ConsoleDeps
  private readonly notices = new Notices()

  constructor(deps: ConsoleDeps) {
    this.deps = deps
  }

  async page(page: Page, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const visitor = this.visitorOf(request)
    if (visitor === null) return wantsJson(request) ? loginNeeded() : reply.redirect(loginUrl(request.url), 303)
    const { watch } = this.deps
    const showing = this.toPageRequest(request, visitor).then((asked) =>
      asked === null ? waitingView(watch) : page.show(asked),
    )
    return this.answer(page, await unlessDown(watch, showing), request, reply)
  }

  async change(change: Change, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const visitor = this.visitorOf(request)
    if (visitor === null)
      return wantsJson(request) ? loginNeeded() : reply.redirect(loginUrl(pageOfForm(request), { isChange: true }), 303)
    if (!visitor.mayChange && change.changesNothing !== true)
      throw new PageError(
        403,
        'This console is read-only, because login is not enabled.',
        'Use the command that the page shows, or enable login.',
      )
    const asked = await unlessDown(this.deps.watch, this.toPageRequest(request, visitor))
    if (asked === null) throw new PageError(503, 'The cluster has not been read yet.', 'Try again in a few seconds.')
    const form = (request.body ?? {}) as Readonly<Record<string, string>>
    const { message, to } = await change.make({ ...asked, form })
    if (change.changesNothing !== true) await this.awaitRefresh()
    return wantsJson(request)
      ? reply.send({ message })
      : reply.redirect(message === null ? to : this.notices.add(message, to), 303)
  }

  async problem(error: unknown, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const view = errorView(error)
    if ((view.status ?? 500) >= 500) this.deps.log.warn({ error, url: request.url }, 'a console page failed')
    // An error page keeps refreshing, since a missing or denied resource may become available. Disable the refresh
    // after a failed form submission, because the form's URL cannot be loaded as a page.
    return this.answer(null, request.method === 'GET' ? view : { ...view, refreshMs: Infinity }, request, reply)
  }

  /** Waits for a new snapshot, but not for that of a large or sick cluster. Pages say how old theirs is. */
  private async awaitRefresh(): Promise<void> {
    await Promise.race([this.deps.watch.refreshAll(), sleep(REFRESH_WAIT_MS, undefined, { ref: false })])
  }

  private visitorOf(request: FastifyRequest): Visitor | null {
    return this.deps.sessions.visitorOf(readSecret(request))
  }

  /** Builds the request for a page, or returns null if the cluster has not been read yet. */
  private async toPageRequest(request: FastifyRequest, visitor: Visitor): Promise<PageRequest | null> {
    const { cluster, programs, watch, log } = this.deps
    const wasViewed = watch.markViewed()
    if (!wasViewed && watch.snapshot !== null) await this.awaitRefresh()
    for (let waits = 0; waits < FIRST_WAITS && watch.snapshot === null && watch.problem === null; waits++)
      await sleep(FIRST_WAIT_MS)
    if (watch.snapshot === null) return null
    const leaving = new AbortController()
    request.raw.once('close', () => leaving.abort())
    const snapshot = await visitor.visibleSnapshot(watch.snapshot)
    return {
      params: Object.fromEntries(
        Object.entries(request.params as object).map(([name, text]) => [name, fromSegment(String(text))]),
      ),
      query: lastOfEach(request.query as Readonly<Record<string, string | readonly string[]>>),
      visitor,
      snapshot,
      problem: watch.problem,
      history: visibleHistory(watch.history, snapshot),
      cluster,
      programs,
      log,
      nowMs: Date.now(),
      signal: leaving.signal,
    }
  }

  private async answer(
    page: Page | null,
    view: PageView,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<FastifyReply> {
    reply.code(view.status ?? 200)
    if (wantsJson(request)) return reply.type('application/json; charset=utf-8').send(JSON.stringify(view.data))
    if (view.file !== undefined)
      return reply
        .type(view.file.type)
        .header('content-disposition', `attachment; filename="${view.file.name}"`)
        .send(view.file.content)
    if (view.to !== undefined) return reply.redirect(view.to, 303)
    const { watch } = this.deps
    const visitor = this.visitorOf(request)
    // Render the page even if the user's permissions cannot be read, because this may be the error page for that
    // failure.
    const snapshot =
      watch.snapshot === null || visitor === null
        ? null
        : await Promise.race([
            visitor.visibleSnapshot(watch.snapshot).catch(() => null),
            sleep(REFRESH_WAIT_MS, null, { ref: false }),
          ])
    const text = frame({
      view,
      menuItem: page?.menuItem ?? null,
      clusterName: this.deps.cluster.name ?? null,
      snapshot,
      problem: watch.problem,
      user: visitor?.name ?? null,
      notice: this.notices.take((request.query as { readonly notice?: string }).notice),
      assets: { style: this.assets.style, script: await this.assets.scriptUrl() },
    })
    return reply.type('text/html; charset=utf-8').send(text)
  }
}

function lastOfEach(
  query: Readonly<Record<string, string | readonly string[]>>,
): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(Object.entries(query).map(([name, value]) => [name, [value].flat().at(-1)]))
}

function wantsJson({ headers: { accept = '' } }: FastifyRequest): boolean {
  return accept.includes('application/json') && !accept.includes('text/html')
}

function loginNeeded(): never {
  throw new PageError(401, 'Log in first.', 'Open the console in a browser.')
}

/** Returns the URL of the page from which a form was submitted. */
function pageOfForm({ headers: { referer = '' } }: FastifyRequest): string {
  if (!URL.canParse(referer)) return '/'
  const { pathname, search } = new URL(referer)
  return `${pathname}${search}`
}
