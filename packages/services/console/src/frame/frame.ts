import { COMMIT, html, type Markup, timeText, VERSION } from '@millrace/base'
import type { ClusterSnapshot, ClusterView } from '@millrace/diagnostics'
import type { MenuItem, PageView } from '../pages/page.ts'
import { fixText } from '../pages/overview/finding-line.ts'
import { renderDocument, type PageAssets } from './document.ts'
import { SHORTCUTS } from './shortcuts.ts'
import { menu } from './menu.ts'

/** After this time the snapshot is flagged as stale. */
const OLD_MS = 30_000
const REFRESH_MS = 10_000

export interface FrameOptions {
  readonly view: PageView
  readonly menuItem: MenuItem | null
  /** The cluster's display name, or null to show its ID. */
  readonly clusterName: string | null
  /** The snapshot, or null if the cluster has not been read yet or the user has not logged in. */
  readonly snapshot: ClusterSnapshot | null
  readonly problem: ClusterView['problem']
  /** The user's name, or null if login is disabled. */
  readonly user: string | null
  /** A confirmation of the change that the user just made. */
  readonly notice: string | null
  readonly assets: PageAssets
}

/** Puts the menu around a page. */
export function frame({ view, menuItem, clusterName, snapshot, problem, user, notice, assets }: FrameOptions): string {
  const name = snapshot?.clusterName ?? clusterName ?? snapshot?.clusterId ?? 'Millrace'
  const { title, path = html`${title}`, facts = renderAge(snapshot), main, refreshMs = REFRESH_MS } = view
  const body = html`<header class="side">
      <a class="skip" href="#main">Skip to content</a>
      <div>
        <a class="cluster" href="/">${name} <small>Millrace ${VERSION} (${COMMIT})</small></a>
        <button class="menu" popovertarget="nav">Menu</button>
        ${menu(menuItem, snapshot)}
        ${user !== null && html`<form class="user" method="post" action="/logout">${user} <button class="link">Log out</button></form>`}
      </div>
    </header>
    <main id="main" data-refresh="${Number.isFinite(refreshMs) ? refreshMs : ''}" ${awaitsJob(view) && html`data-job`}>
      <p class="top"><span>${path}</span><span>${facts}</span></p>
      ${notice !== null && html`<p class="note done" role="status">${notice}</p>`}
      ${problem !== null && snapshot !== null && unreachable(problem, snapshot)}
      ${snapshot !== null && menuItem !== 'overview' && generalNotes(snapshot)} ${main}
    </main>
    ${SHORTCUTS}`
  return renderDocument(`${title} · ${name}`, body, assets)
}

/** Whether a page polls for a job. The browser then refreshes it in a hidden tab too, which keeps the job running. */
function awaitsJob({ data, refreshMs }: PageView): boolean {
  return refreshMs !== undefined && 'isRunning' in data && data.isRunning === true
}

function renderAge(snapshot: ClusterSnapshot | null): Markup | string {
  if (snapshot === null) return ''
  const isOld = Date.now() - snapshot.takenMs > OLD_MS
  return html`<span class="${isOld ? 'warn' : ''}">As of ${timeText(snapshot.takenMs)} UTC</span>`
}

/**
 * Renders the findings for which any page may be incomplete: a lost quorum, and ACLs that the console's own user lacks.
 * The overview lists them itself.
 */
function generalNotes({ findings }: ClusterSnapshot): readonly Markup[] {
  return findings
    .filter(({ kind }) => kind === 'acl-missing' || kind === 'no-controller')
    .map(({ message, fix }) => html`<p class="note">${message} ${fixText(fix ?? '')}</p>`)
}

function unreachable({ sinceMs, message }: NonNullable<ClusterView['problem']>, { takenMs }: ClusterSnapshot): Markup {
  return html`<p class="note err" role="alert">
    The cluster has been unreachable since ${timeText(sinceMs)} UTC. Showing its state at ${timeText(takenMs)}.
    ${message}
  </p>`
}
