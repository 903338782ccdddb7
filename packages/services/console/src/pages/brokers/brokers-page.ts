import { countText, html, type Markup, optionText, pluralize } from '@millrace/base'
import { type BrokerState, type ClusterSnapshot, hasController } from '@millrace/diagnostics'
import { renderFooter, parseRowLimit } from '../lists.ts'
import { type Page, type PageRequest, type PageView, PageError } from '../page.ts'
import { brokerTable } from './broker-table.ts'
import { controllersTable, readControllers } from './controllers.ts'
import { jobOf } from './moves/move-changes.ts'
import { balancedText, describeEffect, parseThrottle, planPane } from './moves/plan-pane.ts'
import { planFor, type Planning } from './moves/plans.ts'
import { progressPart } from './moves/progress.ts'

/** Up to this many partitions, the balancing plan is computed automatically. Larger clusters compute it on request. */
const PLANNED_PARTITIONS = 2_000
const WORKING_MS = 2_000
const ANSWER_MS = 3_000

/** The page that lists all brokers and controllers, and shows how partitions are spread over the brokers. */
export const brokersPage: Page = {
  path: '/brokers',
  menuItem: 'brokers',
  show: async (request) => {
    const { visitor, snapshot, cluster, query } = request
    await needsCluster(request)
    const isAsked = query['change'] === 'balance'
    // A broker holds a request for a missing controller, and with it all later requests of this user.
    const canAsk = request.problem === null && hasController(snapshot)
    const [controllers, moving, planning] = await Promise.all([
      canAsk ? readControllers(visitor.client) : { problem: 'No active controller can be reached.' },
      canAsk ? visitor.client.admin.reassignments(undefined, { timeoutMs: ANSWER_MS }).catch(() => []) : [],
      isAsked || (canAsk && isSmall(snapshot)) ? planFor(request, { kind: 'balance' }) : null,
    ])
    const job = jobOf(cluster)
    const { brokers } = snapshot
    const shown = brokers.slice(0, parseRowLimit(query))
    const isMoving = job !== null && job.endedMs === null
    return {
      title: 'Brokers',
      main: html`<h1>${request.problem === null ? renderHeading(brokers) : 'The state of the brokers is unknown.'}</h1>
        ${progressPart(job, moving, request)}
        <section class="gap">
          ${brokerTable(shown, snapshot)}
          ${shown.length < brokers.length && renderFooter('brokers', query, { found: brokers.length, shown: shown.length })}
          ${!isMoving && !isAsked && balanceLine(planning, request)}
        </section>
        ${isAsked && planning !== null && planPane({ kind: 'balance' }, planning, request)}
        <section class="gap">${controllersTable(controllers)}</section>
        ${gapsPart(snapshot)}`,
      data: { brokers: shown, controllers, moving, plan: planning?.state === 'made' ? planning.made.plan : null },
      ...(isMoving || planning?.state === 'working' ? { refreshMs: WORKING_MS } : {}),
    } satisfies PageView
  },
}

/** Rejects users who may not describe the cluster, and explains how to get access. */
export async function needsCluster({ visitor }: Pick<PageRequest, 'visitor'>): Promise<void> {
  if (await visitor.seesCluster()) return
  throw new PageError(
    403,
    `${visitor.name ?? 'You'} may not view the cluster: this requires the describe permission on it.`,
    `An administrator can grant access: millrace acl add --cluster ${optionText('user', visitor.name ?? 'NAME')} --allow describe`,
  )
}

function renderHeading(brokers: readonly BrokerState[]): string {
  const stopped = brokers.filter(({ isRunning }) => !isRunning)
  const behind = brokers.reduce((sum, { replicasBehind }) => sum + replicasBehind, 0)
  if (stopped.length > 0) {
    const names = stopped.slice(0, 5).map(({ id }) => id)
    return stopped.length === 1
      ? `Broker ${names[0]} is down.`
      : `${countText(stopped.length)} of ${countText(brokers.length)} brokers are down: ${names.join(', ')}${stopped.length > names.length ? ', …' : ''}.`
  }
  const run =
    brokers.length === 1 ? 'The only broker is running' : `All ${countText(brokers.length)} brokers are running`
  return behind === 0
    ? `${run}.`
    : `${run}, but ${pluralize(behind, 'replica')} ${behind === 1 ? 'is' : 'are'} out of sync.`
}

function isSmall({ topics }: ClusterSnapshot): boolean {
  let partitions = 0
  for (const topic of topics.values()) partitions += topic.partitions.length
  return partitions <= PLANNED_PARTITIONS
}

/** Summarizes the balancing plan, if it has been computed. */
function balanceLine(planning: Planning | null, { query, snapshot }: PageRequest): Markup {
  const button = html`<a class="b" href="/brokers?change=balance">Balance…</a>`
  if (planning?.state !== 'made')
    return html`<p class="bar foot">${button} Previews a reassignment that spreads the load evenly.</p>`
  const { made } = planning
  return made.plan.moves.length === 0
    ? html`<p class="foot">${balancedText(made, snapshot)}</p>`
    : html`<p class="bar foot">${button} ${describeEffect(made, parseThrottle(query))}</p>`
}

function gapsPart({ gaps }: ClusterSnapshot): Markup {
  if (gaps.length === 0) return html``
  return html`<section class="gap" id="gaps">
    <table>
      <caption>
        Not reported by this cluster
      </caption>
      <tbody>
        ${gaps.map(
          ({ what, why }) =>
            html`<tr>
              <th scope="row">${what}</th>
              <td>${why}</td>
            </tr>`,
        )}
      </tbody>
    </table>
  </section>`
}
