import { type ClientTimer, type ClientWorld, createClientIn } from '@millrace/client/internal'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { ConnectWatch } from '../src/connect/connect-watch.ts'
import { Topologies } from '../src/connect/topologies.ts'
import type { Page, PageRequest, PageView } from '../src/pages/page.ts'
import { Visitor } from '../src/visitors/visitor.ts'
import { NO_HISTORY, NOW_MS } from './snapshot.ts'

const NEVER: ClientTimer = { cancel: () => undefined, unref: () => NEVER }

/** Here a client can be created, but nothing can be reached. */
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

/** A request of a person who sees everything. Its client has no cluster: it is for pages that only need the snapshot. */
export function requestFor(snapshot: ClusterSnapshot, change: Partial<PageRequest> = {}): PageRequest {
  const client = createClientIn(OFFLINE, { bootstrap: ['nowhere:1'] })
  return {
    params: {},
    query: {},
    visitor: new Visitor({ name: null, client, mayChange: true }),
    snapshot,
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

/** What a person reads: the text between the tags, with single spaces. */
export function textOf({ main }: Pick<PageView, 'main'>): string {
  return main.text
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/\s+/g, ' ')
    .trim()
}
