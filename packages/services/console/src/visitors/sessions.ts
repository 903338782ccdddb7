import { randomBytes } from 'node:crypto'
import type { ConsoleCluster, ConsoleLogin } from '../cluster.ts'
import { Visitor } from './visitor.ts'

const IDLE_MS = 3_600_000
/** The max lifetime of a session, so that a stolen cookie does not grant access forever. */
const LONGEST_MS = 12 * 3_600_000
const MAX_SESSIONS = 1_000
/** The maximum number of sessions per user. Another login closes that user's oldest session. */
const MAX_SESSIONS_PER_USER = 20
const CLEANING_MS = 1_000

interface Session {
  readonly visitor: Visitor
  readonly startedMs: number
  usedMs: number
}

/** The sessions of a console. They are kept in memory, so users log in again after a restart. */
export class Sessions {
  private readonly cluster: ConsoleCluster
  private readonly nowMs: () => number
  /** The sessions, keyed by cookie secret, most recently used last. */
  private readonly sessions = new Map<string, Session>()
  /** The visitors whose clients may be in use, also after logout, each with the check of its password. */
  private readonly logins = new Map<Visitor, () => Promise<boolean>>()
  private readonly everybody: Visitor | null
  private readonly cleaning: NodeJS.Timeout

  constructor(cluster: ConsoleCluster, nowMs: () => number = () => performance.now()) {
    const { client, authenticator } = cluster
    this.cluster = cluster
    this.nowMs = nowMs
    this.everybody =
      authenticator.kind === 'open' ? new Visitor({ name: null, client, mayChange: authenticator.mayChange }) : null
    this.cleaning = setInterval(() => void this.clean(), CLEANING_MS).unref()
  }

  /** Whether users have to log in. */
  get hasLogin(): boolean {
    return this.everybody === null
  }

  /** Returns the visitor for a session secret, or null if the user must log in first. */
  visitorOf(secret: string | undefined): Visitor | null {
    if (this.everybody !== null) return this.everybody
    const session = this.sessions.get(secret ?? '')
    if (session === undefined || this.isExpired(session)) return null
    session.usedMs = this.nowMs()
    this.sessions.delete(secret as string)
    this.sessions.set(secret as string, session)
    return session.visitor
  }

  /** Ends a session if its password has been changed or removed. Call this before serving a request. */
  async verify(secret: string | undefined): Promise<void> {
    const session = this.sessions.get(secret ?? '')
    if (session !== undefined) await this.closeIfRevoked(session.visitor)
  }

  /** Authenticates a user, and returns the new session's secret or the reason for the refusal. */
  async logIn(login: ConsoleLogin): Promise<{ readonly secret: string } | { readonly refusal: string }> {
    const { authenticator } = this.cluster
    if (authenticator.kind === 'open') return { refusal: 'Login is not enabled on this console.' }
    const entered = await authenticator.logIn(login)
    if ('refusal' in entered) return entered
    const { user: name, client, schemas = null, isRevoked } = entered
    const now = this.nowMs()
    const secret = randomBytes(32).toString('base64url')
    const visitor = new Visitor({ name, client, schemas, host: login.host, mayChange: true })
    this.sessions.set(secret, { visitor, startedMs: now, usedMs: now })
    if (isRevoked !== undefined) this.logins.set(visitor, isRevoked)
    const own = [...this.sessions].filter(([, session]) => session.visitor.name === name)
    const surplus = [...own.slice(0, -MAX_SESSIONS_PER_USER), ...[...this.sessions].slice(0, -MAX_SESSIONS)]
    await Promise.all(surplus.map(([one]) => this.logOut(one)))
    return { secret }
  }

  async logOut(secret: string | undefined): Promise<void> {
    const session = this.sessions.get(secret ?? '')
    this.sessions.delete(secret ?? '')
    await session?.visitor.logOut()
  }

  async close(): Promise<void> {
    clearInterval(this.cleaning)
    const visitors = [...this.sessions.values()].map(({ visitor }) => visitor)
    this.sessions.clear()
    await Promise.all(visitors.map((visitor) => visitor.close()))
  }

  private async clean(): Promise<void> {
    const over = [...this.sessions].filter(([, session]) => this.isExpired(session))
    await Promise.all(over.map(([secret]) => this.logOut(secret)))
    // Background jobs send no requests to the console, so check their users' passwords here.
    const working = [...this.logins.keys()].filter(({ isWorking }) => isWorking)
    const loggedIn = new Set([...this.sessions.values()].map(({ visitor }) => visitor))
    for (const visitor of this.logins.keys())
      if (!visitor.isWorking && !loggedIn.has(visitor)) this.logins.delete(visitor)
    await Promise.allSettled(working.map((visitor) => this.closeIfRevoked(visitor)))
  }

  private async closeIfRevoked(visitor: Visitor): Promise<void> {
    if ((await this.logins.get(visitor)?.()) !== true) return
    this.logins.delete(visitor)
    for (const [secret, session] of this.sessions) if (session.visitor === visitor) this.sessions.delete(secret)
    await visitor.close()
  }

  private isExpired({ startedMs, usedMs }: Session): boolean {
    const now = this.nowMs()
    return now - usedMs > IDLE_MS || now - startedMs > LONGEST_MS
  }
}
