import { html, type Logger, type Markup } from '@millrace/base'
import type { ClusterSnapshot, ClusterView, History } from '@millrace/diagnostics'
import type { ConsoleCluster } from '../cluster.ts'
import type { ProgramWatches } from '../connect/connect-watch.ts'
import type { Visitor } from '../visitors/visitor.ts'

export type MenuItem =
  | 'overview'
  | 'topics'
  | 'groups'
  | 'pipeline'
  | 'dead-letters'
  | 'schemas'
  | 'query'
  | 'brokers'
  | 'clients'
  | 'restore-points'
  | 'changes'
  | 'access'
  | 'migration'

/** A console page. Its URL determines everything that it shows, and its data is also available as JSON. */
export interface Page {
  /** The route pattern, such as `/topics/:topic`. */
  readonly path: string
  /** The menu item to highlight, or null if the page is not in the menu. */
  readonly menuItem: MenuItem | null
  show(request: PageRequest): Promise<PageView>
}

export interface PageRequest {
  /** The decoded route parameters. */
  readonly params: Readonly<Record<string, string>>
  /** The query string. For a repeated name, the last value wins. */
  readonly query: Readonly<Record<string, string | undefined>>
  readonly visitor: Visitor
  /** What this user may see of the cluster. */
  readonly snapshot: ClusterSnapshot
  /** Why the snapshot cannot be refreshed, or null. */
  readonly problem: ClusterView['problem']
  readonly history: History
  readonly cluster: ConsoleCluster
  readonly programs: ProgramWatches
  readonly log: Logger
  readonly nowMs: number
  /** Aborted when the browser disconnects. */
  readonly signal: AbortSignal
}

export interface PageView {
  readonly title: string
  /** The breadcrumb above the heading, such as a link back to the list. Default: the title. */
  readonly path?: Markup
  /** The text at the end of the breadcrumb line. Default: the age of the snapshot. */
  readonly facts?: Markup | string
  readonly main: Markup
  /**
   * The page's content as data, for clients that send `Accept: application/json`. A page that polls for a job says so
   * with `isRunning: true`.
   */
  readonly data: object
  /** The refresh interval. Default: 10 seconds. */
  readonly refreshMs?: number
  readonly status?: number
  /** A redirect, for example to the only search result. */
  readonly to?: string
  /** A file that the browser downloads instead of showing the page. */
  readonly file?: { readonly name: string; readonly type: string; readonly content: string | Uint8Array }
}

/** A change that a user submits with a form, after a page has previewed it. */
export interface Change {
  readonly path: string
  /** Marks a form that does not change the cluster, so read-only users may submit it too. */
  readonly changesNothing?: boolean
  /** Applies the change. Rejects with `PageError` or with the cluster's error. */
  make(request: ChangeRequest): Promise<ChangeResult>
}

export interface ChangeRequest extends PageRequest {
  readonly form: Readonly<Record<string, string | undefined>>
}

export interface ChangeResult {
  /** A confirmation for the user, or null if the next page makes the result obvious. */
  readonly message: string | null
  /** The URL to redirect to. */
  readonly to: string
}

/** Why a page cannot be shown or a change cannot be made, worded for the user. */
export class PageError extends Error {
  readonly status: number
  /** How the user can fix the problem. */
  readonly fix: string | null

  constructor(status: number, message: string, fix: string | null = null) {
    super(message)
    this.status = status
    this.fix = fix
  }
}

/** A URL in the console. Parts of the path and parameters are encoded; parameters without a value are left out. */
export function buildUrl(
  path: readonly string[],
  query: Readonly<Record<string, string | number | null | undefined>> = {},
): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query))
    if (value !== null && value !== undefined && value !== '') search.set(name, String(value))
  return `/${path.map(toSegment).join('/')}${search.size === 0 ? '' : `?${search.toString()}`}`
}

/** Encodes a name for a path. URLs drop the segments `.` and `..`, so such a name gets a semicolon. */
function toSegment(name: string): string {
  return encodeURIComponent(name.replace(/^\.\.?;*$/, '$&;'))
}

/** Returns the name in a decoded segment of a path that `buildUrl` has written. */
export function fromSegment(segment: string): string {
  return segment.replace(/^(\.\.?;*);$/, '$1')
}

/** Links a name to its page in a section such as `topics`. */
export function nameLink(section: string, name: string): Markup {
  return html`<a href="${buildUrl(section === 'topics' ? messagesPath(name) : [section, name])}">${name}</a>`
}

/**
 * Returns the URL path of a topic's messages page. A topic named `new` needs the suffix `/messages`, because
 * `/topics/new` is the page for creating topics.
 */
export function messagesPath(topic: string): readonly string[] {
  return topic === 'new' ? ['topics', topic, 'messages'] : ['topics', topic]
}
