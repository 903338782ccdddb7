import { countText, html, type Markup } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { isCopy } from '../pages/migration/migration-page.ts'
import type { MenuPlace } from '../pages/page.ts'

interface Entry {
  readonly place: MenuPlace
  readonly address: string
  readonly name: string
  /** The shortcut: G, then this key. */
  readonly key: string
}

const MAIN: readonly Entry[] = [
  { place: 'overview', address: '/', name: 'Overview', key: 'O' },
  { place: 'topics', address: '/topics', name: 'Topics', key: 'T' },
  { place: 'groups', address: '/groups', name: 'Consumer groups', key: 'G' },
  { place: 'pipeline', address: '/pipeline', name: 'Pipeline', key: 'P' },
  { place: 'dead-letters', address: '/dead-letters', name: 'Dead letters', key: 'D' },
  { place: 'schemas', address: '/schemas', name: 'Schemas', key: 'S' },
  { place: 'query', address: '/query', name: 'Query', key: 'Q' },
]
const CLUSTER: readonly Entry[] = [
  { place: 'brokers', address: '/brokers', name: 'Brokers', key: 'B' },
  { place: 'clients', address: '/clients', name: 'Clients', key: 'C' },
  { place: 'changes', address: '/changes', name: 'Audit log', key: 'H' },
  { place: 'access', address: '/access', name: 'ACLs', key: 'A' },
]

/** Only clusters that copy topics have it. */
const MIGRATION: Entry = { place: 'migration', address: '/migration', name: 'Migration', key: 'M' }

/** The menu, with the number of problems beside the places that show them. */
export function menu(place: MenuPlace | null, snapshot: ClusterSnapshot | null): Markup {
  const problems = problemsAt(snapshot)
  const list = (entries: readonly Entry[]): Markup =>
    html`<ul>
      ${entries.map(
        (entry) =>
          html`<li>
            <a href="${entry.address}" data-key="${entry.key}" ${entry.place === place && html`aria-current="page"`}
              >${entry.name} ${problems.get(entry.place) ?? null}<kbd aria-hidden="true">${entry.key}</kbd></a
            >
          </li>`,
      )}
    </ul>`
  return html`<nav id="nav" popover aria-label="Console">
    <form action="/find" role="search">
      <label class="sr" for="jump">Search for a topic, group, broker or setting</label>
      <input id="jump" name="q" type="search" placeholder="Search (press /)" aria-keyshortcuts="/" />
    </form>
    ${list(MAIN)}
    <h2>Cluster</h2>
    ${list(hasCopies(snapshot) || place === 'migration' ? [...CLUSTER, MIGRATION] : CLUSTER)}
    <p class="wide">
      <small><kbd>G</kbd> <kbd>T</kbd> go to Topics<br /></small
      ><button class="link" popovertarget="keys"><kbd>?</kbd> Keyboard shortcuts</button>
    </p>
  </nav>`
}

function hasCopies(snapshot: ClusterSnapshot | null): boolean {
  return snapshot !== null && [...snapshot.topics.values()].some(isCopy)
}

function problemsAt(snapshot: ClusterSnapshot | null): ReadonlyMap<MenuPlace, Markup> {
  const shown = (count: number, words: string): Markup | null =>
    count === 0 ? null : html`<small class="err">${countText(count)}<span class="sr"> ${words}</span></small>`
  const countOf = (type: 'connector' | 'broker'): number => {
    const found = snapshot?.findings.filter(({ severity, subject }) => severity === 'problem' && subject?.type === type)
    return new Set(found?.map(({ subject }) => subject?.name)).size
  }
  const groups = [...(snapshot?.groups.values() ?? [])].filter(({ risk }) => risk?.severity === 'problem').length
  const places = [
    ['groups', shown(groups, 'behind')],
    ['pipeline', shown(countOf('connector'), 'failed')],
    ['brokers', shown(countOf('broker'), 'with problems')],
  ] as const
  return new Map(places.flatMap(([place, mark]) => (mark === null ? [] : [[place, mark]])))
}
