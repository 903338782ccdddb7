import { durationText, html, isoTime, type Markup, momentText, pluralize } from '@millrace/base'
import type { RestorePoint } from '@millrace/client'
import { backupText } from '@millrace/diagnostics'
import { type ChangeRow, readChanges } from '../changes/change-reading.ts'
import { whoText } from '../changes/change-text.ts'
import { isFailure } from '../failures.ts'
import { parseRowLimit, renderFooter } from '../lists.ts'
import type { Page, PageRequest, PageView } from '../page.ts'
import { isKnown, type ReadResult, tryRead } from '../read-result.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { jobsOf } from './topic-job.ts'
import { undeletePanel, undeleteUrl } from './undelete.ts'

const TITLE = 'Restore points'
const MAX_CHANGES = 1_000
const MAX_DELETED = 20
/** The page refreshes rarely, because every page load has to list the objects in the bucket. */
const REFRESH_MS = 60_000

/** The page that lists the restore points in the bucket, and the deleted topics that can be restored. */
export const restorePointsPage: Page = { path: '/restore-points', menuItem: 'restore-points', show }

async function show(request: PageRequest): Promise<PageView> {
  const { visitor, query, snapshot } = request
  const jobs = jobsOf(visitor)
  const notes = jobs.map((job) => job.render())
  if (jobs.some(({ isRunning }) => isRunning))
    return {
      title: TITLE,
      main: html`<h1>${TITLE}</h1>
        ${notes}`,
      data: { isRunning: true },
      refreshMs: 1_000,
    }
  const points = await readPoints(request)
  if (!isKnown(points))
    return {
      title: TITLE,
      main: html`<h1>No restore points are available.</h1>
        ${notes}
        <p class="gap">${points.why}</p>`,
      data: { isRunning: false, ...points },
      refreshMs: REFRESH_MS,
    }
  const deleted = await readDeleted(request)
  const wanted = query['undelete']?.trim() ?? ''
  const { backup = null } = snapshot
  return {
    title: TITLE,
    main: html`<h1>The bucket has ${pluralize(points.length, 'restore point')}.</h1>
      ${backup !== null && html`<p>${backupText(backup)} ${backup.failure !== null && `The last attempt failed: ${backup.failure}`}</p>`}
      <div class="gap">${wanted === '' ? notes : await undeletePanel(wanted, request)}</div>
      <form class="bar gap" action="/restore-points">
        <label for="undelete">Undelete a topic</label>
        <input id="undelete" name="undelete" class="grow" placeholder="Its name" required />
        <button>Preview</button>
      </form>
      ${deleted.length > 0 && deletedTable(deleted, request)} ${points.length > 0 && pointsTable(points, request)}`,
    data: { isRunning: false, backup, points, deleted },
    refreshMs: REFRESH_MS,
  }
}

/** Reads the restore points, newest first. */
async function readPoints({ visitor, signal }: PageRequest): Promise<ReadResult<RestorePoint>> {
  try {
    return await tryRead(
      visitor.client.admin.listRestorePoints({ signal }).then((points) => points.toReversed()),
      'restore points',
    )
  } catch (error) {
    if (!isFailure(error)) throw error
    return { why: `${error.message} Restore points need Millrace nodes with a bucket (remote.log.storage.url).` }
  }
}

/**
 * Searches the audit log for the latest deletion of each topic that no longer exists. Returns an empty list if the
 * audit log is unavailable, so that the rest of the page still works.
 */
async function readDeleted({ visitor, signal }: PageRequest): Promise<readonly ChangeRow[]> {
  const read = await readChanges(visitor.client, { max: MAX_CHANGES, beforeMs: null, signal })
  if ('why' in read) return []
  const existing = new Set((await visitor.client.admin.listTopics({ signal })).map(({ name }) => name))
  const rows = read.changes.filter(
    ({ change: { type, action, name } }) => type === 'topic' && action === 'delete' && !existing.has(name),
  )
  return [...Map.groupBy(rows, ({ change }) => change.name).values()]
    .flatMap(([latest]) => latest ?? [])
    .slice(0, MAX_DELETED)
}

function deletedTable(deleted: readonly ChangeRow[], { nowMs }: PageRequest): Markup {
  return dataTable({ style: 'gap', caption: 'Recently deleted topics' }, deleted, [
    rowHeader('Topic', ({ change }) => change.name),
    column('Deleted', ({ atMs }) => momentText(atMs, nowMs), 'nb'),
    column('By', whoText),
    column(null, ({ change }) => html`<a href="${undeleteUrl(change.name)}">Undelete…</a>`),
  ])
}

function pointsTable(points: readonly RestorePoint[], { query, nowMs }: PageRequest): Markup {
  const shown = points.slice(0, parseRowLimit(query))
  const table = dataTable({ style: 'gap', caption: 'Restore points' }, shown, [
    rowHeader('Taken', ({ takenAt }) => isoTime(takenAt)),
    column('Age', ({ takenAt }) => durationText(Math.max(0, nowMs - takenAt))),
    column(null, ({ takenAt }) => {
      const command = `millrace restore --topic NAME --as COPY --at ${new Date(takenAt).toISOString()}`
      return html`<button type="button" class="link" data-copy="${command}">Copy restore command</button>`
    }),
  ])
  return html`${table} ${renderFooter('restore-points', query, { found: points.length, shown: shown.length })}`
}
