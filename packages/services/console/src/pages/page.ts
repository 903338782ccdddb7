import type { Logger, Markup } from '@millrace/base'
import type { ClusterSnapshot, History } from '@millrace/diagnostics'
import type { ConsoleCluster } from '../cluster.ts'
import type { ProgramWatches } from '../connect/connect-watch.ts'
import type { Visitor } from '../visitors/visitor.ts'

/** The entries of the menu. */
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

/** A page. Everything that it shows is in its URL, and its data can be had as JSON. */
export interface Page {
  /** Such as `/topics/:topic`. */
  readonly path: string
  /** Null for pages that the menu does not have. */
  readonly menuItem: MenuItem | null
  show(request: PageRequest): Promise<PageView>
}

export interface PageRequest {
  /** The parts of the path, decoded. */
  readonly params: Readonly<Record<string, string>>
  /** The query string. For a repeated name, the last value wins. */
  readonly query: Readonly<Record<string, string | undefined>>
  readonly visitor: Visitor
  /** What this user may see of the cluster. */
  readonly snapshot: ClusterSnapshot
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
  /** The line above the heading: where the page is, such as a link to the list. Default: the title. */
  readonly path?: Markup
  /** At the end of that line. Default: the age of the snapshot. */
  readonly facts?: Markup | string
  readonly main: Markup
  /** The same as data, for clients that send `Accept: application/json`. */
  readonly data: object
  /** The refresh interval. Default: 10 seconds. */
  readonly refreshMs?: number
  readonly status?: number
  /** A redirect, for example to the only search result. */
  readonly to?: string
  /** The browser saves this instead of showing the page. */
  readonly file?: { readonly name: string; readonly type: string; readonly text: string }
}

/** A change that a user makes with a form. The page has shown before what it will do. */
export interface Change {
  readonly path: string
  /** Allowed for read-only users too, because it does not change the cluster. */
  readonly changesNothing?: boolean
  /** Rejects with `PageError`, or with the error of the cluster. */
  make(request: ChangeRequest): Promise<ChangeResult>
}

export interface ChangeRequest extends PageRequest {
  readonly form: Readonly<Record<string, string | undefined>>
}

export interface ChangeResult {
  /** A sentence that says what was done; null if the next page shows it. */
  readonly message: string | null
  /** The URL to redirect to. */
  readonly to: string
}

/** Why a page cannot be shown or a change cannot be made, worded for the user. */
export class PageError extends Error {
  readonly status: number
  /** What to do. */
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
  return `/${path.map(encodeURIComponent).join('/')}${search.size === 0 ? '' : `?${search.toString()}`}`
}
