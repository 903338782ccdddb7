import { countText, html, type Markup } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { isCopy } from '../pages/migration/migration-page.ts'
import type { MenuItem } from '../pages/page.ts'

interface Entry {
  readonly menuItem: MenuItem
  readonly address: string
  readonly name: string
  /** The key that opens this page when pressed after G. */
  readonly key: string
}

const MAIN: readonly Entry[] = [
  { menuItem: 'overview', address: '/', name: 'Overview', key: 'O' },
  { menuItem: 'topics', address: '/topics', name: 'Topics', key: 'T' },
  { menuItem: 'groups', address: '/groups', name: 'Consumer groups', key: 'G' },
  { menuItem: 'pipeline', address: '/pipeline', name: 'Pipeline', key: 'P' },
  { menuItem: 'dead-letters', address: '/dead-letters', name: 'Dead letters', key: 'D' },
  { menuItem: 'schemas', address: '/schemas', name: 'Schemas', key: 'S' },
  { menuItem: 'query', address: '/query', name: 'Query', key: 'Q' },
]
const CLUSTER: readonly Entry[] = [
  { menuItem: 'brokers', address: '/brokers', name: 'Brokers', key: 'B' },
  { menuItem: 'clients', address: '/clients', name: 'Clients', key: 'C' },
  { menuItem: 'restore-points', address: '/restore-points', name: 'Restore points', key: 'R' },
  { menuItem: 'changes', address: '/changes', name: 'Audit log', key: 'H' },
  { menuItem: 'access', address: '/access', name: 'ACLs', key: 'A' },
]

/** This menu item appears only if the cluster has mirror topics. */
const MIGRATION: Entry = { menuItem: 'migration', address: '/migration', name: 'Migration', key: 'M' }

/** Renders the menu. Each item shows the number of problems on its page. */
export function menu(menuItem: MenuItem | null, snapshot: ClusterSnapshot | null): Markup {
  const problems = problemsAt(snapshot)
  const list = (entries: readonly Entry[]): Markup =>
    html`<ul>
      ${entries.map(
        (entry) =>
          html`<li>
            <a
              href="${entry.address}"
              data-key="${entry.key}"
              ${entry.menuItem === menuItem && html`aria-current="page"`}
              >${entry.name} ${problems.get(entry.menuItem) ?? null}<kbd aria-hidden="true">${entry.key}</kbd></a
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
    ${list(hasCopies(snapshot) || menuItem === 'migration' ? [...CLUSTER, MIGRATION] : CLUSTER)}
    <p class="wide">
      <small><kbd>G</kbd> <kbd>T</kbd> go to Topics<br /></small
      ><button class="link" popovertarget="keys"><kbd>?</kbd> Keyboard shortcuts</button>
    </p>
  </nav>`
}

function hasCopies(snapshot: ClusterSnapshot | null): boolean {
  return snapshot !== null && [...snapshot.topics.values()].some(isCopy)
}

function problemsAt(snapshot: ClusterSnapshot | null): ReadonlyMap<MenuItem, Markup> {
  const shown = (count: number, words: string): Markup | null =>
    count === 0 ? null : html`<small class="err">${countText(count)}<span class="sr"> ${words}</span></small>`
  const countOf = (type: 'connector' | 'broker'): number => {
    const found = snapshot?.findings.filter(({ severity, subject }) => severity === 'problem' && subject?.type === type)
    return new Set(found?.map(({ subject }) => subject?.name)).size
  }
  const groups = [...(snapshot?.groups.values() ?? [])].filter(({ risk }) => risk?.severity === 'problem').length
  const menuItems = [
    ['groups', shown(groups, 'behind')],
    ['pipeline', shown(countOf('connector'), 'failed')],
    ['brokers', shown(countOf('broker'), 'with problems')],
  ] as const
  return new Map(menuItems.flatMap(([menuItem, mark]) => (mark === null ? [] : [[menuItem, mark]])))
}
