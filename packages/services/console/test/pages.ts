import { type ClientTimer, type ClientWorld, createClientIn } from '@millrace/client/internal'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { ConnectWatch } from '../src/connect/connect-watch.ts'
import { Topologies } from '../src/connect/topologies.ts'
import type { Page, PageRequest, PageView } from '../src/pages/page.ts'
import { Visitor } from '../src/visitors/visitor.ts'
import { NO_HISTORY, NOW_MS } from './snapshot.ts'

const NEVER: ClientTimer = { cancel: () => undefined, unref: () => NEVER }

/** A `ClientWorld` without a network, in which a client can be created but never connects. */
const OFFLINE: ClientWorld = {
  now: () => 0,
  wallMs: () => NOW_MS,
  random: () => 0,
  uuid: () => '',
  after: () => NEVER,
  every: () => NEVER,
  afterReading: () => NEVER,
  compress: () => Promise.reject(new Error('this test has no cluster')),
  warn: () => undefined,
  connect: () => {
    throw new Error('this test has no cluster')
  },
}

/**
 * Builds a page request from a user who may see everything. The user's client is offline, so the request works only for
 * pages that are rendered from the snapshot.
 */
export function requestFor(snapshot: ClusterSnapshot, change: Partial<PageRequest> = {}): PageRequest {
  const client = createClientIn(OFFLINE, { bootstrap: ['nowhere:1'] })
  return {
    params: {},
    query: {},
    visitor: new Visitor({ name: null, client, mayChange: true }),
    snapshot,
    problem: null,
    history: NO_HISTORY,
    cluster: { client, nodes: null, authenticator: { kind: 'open', mayChange: true } },
    programs: {
      connect: new ConnectWatch({ client, groups: () => [], urls: [], report: () => undefined }),
      topologies: new Topologies(),
    },
    log: new MemoryLogger(),
    nowMs: NOW_MS,
    signal: new AbortController().signal,
    ...change,
  }
}

export function show(page: Page, snapshot: ClusterSnapshot, query: PageRequest['query'] = {}): Promise<PageView> {
  return page.show(requestFor(snapshot, { query }))
}

/** Returns the visible text of a page, without tags and with whitespace collapsed. */
export function textOf({ main }: Pick<PageView, 'main'>): string {
  return main.text
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/\s+/g, ' ')
    .trim()
}
