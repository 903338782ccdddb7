import { ErrorCode, html, isRetriable, MillraceError } from '@millrace/base'
import { BatchError, isAuthorizationError, KafkaError } from '@millrace/client'
import type { ClusterView } from '@millrace/diagnostics'
import { type PageView, PageError } from '../pages/page.ts'

interface Problem {
  readonly status: number
  readonly message: string
  readonly fix: string | null
}

export function errorView(error: unknown): PageView {
  const { status, message, fix } = describeError(error)
  return {
    title: TITLES[status] ?? 'Error',
    status,
    main: html`<h1>${message}</h1>
      ${fix !== null && html`<p class="gap">${fix}</p>`}`,
    data: { error: message, fix },
    ...(status >= 500 && { refreshMs: 5_000 }),
  }
}

const TITLES: Readonly<Record<number, string>> = {
  401: 'Log in',
  403: 'Not authorized',
  404: 'Not found',
  503: 'Unavailable',
}

function describeError(error: unknown): Problem {
  if (error instanceof PageError) return error
  const { message = String(error), fix = null, statusCode } = error as Partial<Problem> & { statusCode?: number }
  // If every item of a batch call was rejected, report the first item's error, which is more useful than a count of
  // failures.
  if (error instanceof BatchError && error.outcomes.every((outcome) => outcome instanceof Error))
    return describeError(error.cause)
  if (error instanceof BatchError) return { status: 409, message, fix }
  if (isAuthorizationError(error) && !(error instanceof MillraceError && error.code === 'UNREACHABLE'))
    return { status: 403, message, fix: error instanceof KafkaError ? fix : null }
  if (error instanceof KafkaError) {
    if (UNKNOWN.has(error.code)) return { status: 404, message, fix }
    return { status: isRetriable(error) ? 503 : 409, message, fix }
  }
  if (error instanceof MillraceError && error.code === 'REQUEST_REFUSED' && !error.retriable)
    return { status: 409, message, fix }
  // Fastify rejects some requests itself, such as one that is too large.
  if (typeof statusCode === 'number') return { status: statusCode, message, fix }
  return { status: isRetriable(error) ? 503 : 500, message, fix }
}

const UNKNOWN: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
])

/** What every page shows until the cluster has been read for the first time. */
export function waitingView({ problem }: Pick<ClusterView, 'problem'>): PageView {
  const heading = problem === null ? 'Loading the cluster state.' : 'The cluster cannot be reached.'
  const why = problem?.message ?? 'This page updates automatically in a few seconds.'
  return {
    title: 'Please wait',
    facts: '',
    status: 503,
    main: html`<h1>${heading}</h1>
      <p class="gap">${why}</p>`,
    data: { error: heading, message: why },
    refreshMs: 1_000,
  }
}
