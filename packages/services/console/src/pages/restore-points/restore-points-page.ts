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
const NEEDS_BUCKET = 'Restore points need Millrace nodes with a bucket (remote.log.storage.url).'
const MAX_DELETED = 20
/** The page refreshes rarely, because every page load has to list the objects in the bucket. */
const REFRESH_MS = 60_000

/** The page that lists the restore points in the bucket, and the deleted topics that can be restored. */
export const restorePointsPage: Page = { path: '/restore-points', menuItem: 'restore-points', show }

async function show(request: PageRequest): Promise<PageView> {
  const { visitor, query, snapshot, signal } = request
  const jobs = jobsOf(visitor)
  // The topics are listed after a job has ended, so that its outcome is compared with its effect.
  const isRunning = jobs.some((job) => job.isRunning)
  const existing = new Set((await visitor.client.admin.listTopics({ signal })).map(({ name }) => name))
  const notes = jobs.filter((job) => job.isRunning === isRunning).map((job) => job.render(existing))
  if (isRunning)
    return {
      title: TITLE,
      main: html`<h1>${TITLE}</h1>
        ${notes}`,
      data: { isRunning: true },
      refreshMs: 1_000,
    }
  const points = await readPoints(request)
  const wanted = query['undelete']?.trim() ?? ''
  const top = html`<div class="gap">${wanted === '' ? notes : await undeletePanel(wanted, request)}</div>`
  if (!isKnown(points))
    return {
      title: TITLE,
      main: html`<h1>The restore points cannot be listed.</h1>
        <p class="below">${points.why}</p>
        ${top}`,
      data: { isRunning: false, ...points },
      refreshMs: REFRESH_MS,
    }
  const deleted = await readDeleted(request, existing)
  const { backup = null } = snapshot
  return {
    title: TITLE,
    main: html`<h1>The bucket has ${pluralize(points.length, 'restore point')}.</h1>
      ${backup !== null && html`<p>${backupText(backup)} ${backup.failure !== null && `The last attempt failed: ${backup.failure}`}</p>`}
      ${top}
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
async function readPoints({ visitor, snapshot, signal }: PageRequest): Promise<ReadResult<RestorePoint>> {
  try {
    return await tryRead(
      visitor.client.admin.listRestorePoints({ signal }).then((points) => points.toReversed()),
      'restore points',
    )
  } catch (error) {
    if (!isFailure(error)) throw error
    return { why: `${error.message} ${snapshot.backup === undefined ? NEEDS_BUCKET : (error.fix ?? '')}` }
  }
}

/**
 * Searches the audit log for the latest deletion of each topic that no longer exists. Returns an empty list if the
 * audit log is unavailable, so that the rest of the page still works.
 */
async function readDeleted(
  { visitor, signal }: PageRequest,
  existing: ReadonlySet<string>,
): Promise<readonly ChangeRow[]> {
  const matches = ({ change: { type, action, name } }: ChangeRow): boolean =>
    type === 'topic' && action === 'delete' && !existing.has(name)
  const read = await readChanges(visitor.client, { max: MAX_DELETED, matches, beforeMs: null, signal })
  if ('why' in read) return []
  return [...Map.groupBy(read.changes, ({ change }) => change.name).values()]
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
