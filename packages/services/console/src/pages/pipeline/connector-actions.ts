import { ErrorCode, html, type Markup, namedCommand, optionText, pluralize } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import type { ConnectorState } from '../../connect/connector-state.ts'
import { changePanel } from '../change-panel.ts'
import { grantText } from '../grants.ts'
import { buildUrl, type Change, type ChangeRequest, type PageRequest, PageError } from '../page.ts'
import { type Chosen, findChosen, connectorUrl, connectorsFor, type FoundConnector } from './connectors.ts'

interface Action {
  readonly name: string
  /** Whether the action would have an effect in the connector's current state. */
  readonly fits: (connector: ConnectorState) => boolean
  readonly effect: (connector: ConnectorState) => string
  readonly done: string
  readonly method: 'PUT' | 'POST'
  readonly path: string
}

const ACTIONS = {
  restart: {
    name: 'Restart',
    fits: ({ state }) => state !== 'PAUSED' && state !== 'STOPPED',
    effect: ({ tasks }) =>
      `The connector and its ${pluralize(tasks.length, 'task')} restart, and resume from their committed offsets.`,
    done: 'is restarting',
    method: 'POST',
    path: '/restart?includeTasks=true&onlyFailed=false',
  },
  pause: {
    name: 'Pause',
    fits: ({ state }) => state !== 'PAUSED' && state !== 'STOPPED',
    effect: ({ tasks }) =>
      `${pluralize(tasks.length, 'task')} ${tasks.length === 1 ? 'pauses and keeps its' : 'pause and keep their'} offsets. New records wait until the connector is resumed.`,
    done: 'is paused',
    method: 'PUT',
    path: '/pause',
  },
  resume: {
    name: 'Resume',
    fits: ({ state }) => state === 'PAUSED' || state === 'STOPPED',
    effect: () => 'Its tasks resume where they paused.',
    done: 'is resuming',
    method: 'PUT',
    path: '/resume',
  },
} as const satisfies Readonly<Record<string, Action>>

type ActionName = keyof typeof ACTIONS

function parseAction(text: string | undefined): ActionName | null {
  return text !== undefined && Object.hasOwn(ACTIONS, text) ? (text as ActionName) : null
}

/** Renders the buttons for a connector's actions. */
export function actionButtons(chosen: Chosen, { query }: PageRequest): Markup {
  const workers = query['workers'] !== undefined
  const fitting = Object.entries(ACTIONS).filter(([, { fits }]) => fits(chosen.connector))
  return html`<p class="bar foot">
    ${fitting.map(([change, { name }]) => html`<a class="b" href="${connectorUrl(chosen, { workers, change })}">${name}…</a> `)}
  </p>`
}

/** Previews the action that the URL selects. */
export function actionPanel(chosen: Chosen, { query, visitor }: PageRequest): Markup | null {
  const { connector } = chosen
  const workers = query['workers'] !== undefined
  const name = parseAction(query['change'])
  if (name === null || !ACTIONS[name].fits(connector)) return null
  const action = ACTIONS[name]
  return changePanel(
    {
      title: `${action.name} ${connector.name}`,
      effect: action.effect(connector),
      command: namedCommand(`connector ${name}`, connector.name, optionText('url', chosen.cluster.address.url.origin)),
      action: {
        address: buildUrl(['pipeline', connector.name, 'change']),
        text: action.name,
        fields: { ...formFields(chosen), change: name },
      },
      cancel: connectorUrl(chosen, { workers }),
    },
    visitor,
  )
}

/** Renders the button that restarts a failed task. A restart is harmless, so there is no confirmation step. */
export function restartForm(chosen: Chosen, { visitor }: PageRequest): Markup {
  const { connector, task } = chosen
  if (!visitor.mayChange) return html``
  return html`<form method="post" action="${buildUrl(['pipeline', connector.name, 'change'])}">
    ${Object.entries({ ...formFields(chosen), change: 'try', task: task?.id ?? '' }).map(([name, value]) => html`<input type="hidden" name="${name}" value="${value}" />`)}
    <button class="go">Restart now</button>
  </form>`
}

/** Returns the hidden form fields, including the connector state that the user saw. */
function formFields({ cluster, connector }: FoundConnector): Readonly<Record<string, string>> {
  return { workers: cluster.group ?? cluster.address.url.origin, seen: connector.state }
}

/** Restarts, pauses or resumes a connector, or restarts a failed task. */
export const changeConnector: Change = {
  path: '/pipeline/:connector/change',
  make: async (request) => {
    const { form, params, programs } = request
    await requirePermission(request)
    const all = await connectorsFor(request)
    const query = { workers: form['workers'] }
    const { task = '' } = form
    const chosen = findChosen(
      { params: { connector: params['connector'] ?? '', ...(task !== '' && { task }) }, query },
      all,
    )
    const { cluster, connector } = chosen
    const path = `/connectors/${encodeURIComponent(connector.name)}`
    const to = connectorUrl(chosen, {
      task: chosen.task?.id ?? null,
      workers: all.filter((other) => other.connector.name === connector.name).length > 1,
    })
    if (form['change'] === 'try') {
      const one =
        chosen.task === null ? '/restart?includeTasks=true&onlyFailed=true' : `/tasks/${chosen.task.id}/restart`
      await programs.connect.change(cluster, { method: 'POST', path: `${path}${one}` })
      return {
        message: `${chosen.task === null ? connector.name : `Task ${chosen.task.id} of ${connector.name}`} is restarting.`,
        to,
      }
    }
    const name = parseAction(form['change'])
    if (name === null) throw new PageError(400, 'The form names no change.', 'Reload the connector page.')
    if (connector.state !== form['seen'] || !ACTIONS[name].fits(connector))
      throw new PageError(
        409,
        `Connector ${connector.name} is ${connector.state.toLowerCase()} now.`,
        'Nothing was changed. Reload the page.',
      )
    const { method, path: end, done } = ACTIONS[name]
    await programs.connect.change(cluster, { method, path: `${path}${end}` })
    return { message: `Connector ${connector.name} ${done}.`, to }
  },
}

/**
 * Requires AlterConfigs on the cluster, which is tested with a no-op config change. The console must authorize
 * connector changes itself, because workers do not know the cluster's users.
 */
async function requirePermission(request: ChangeRequest): Promise<void> {
  const { visitor } = request
  if (visitor.name === null) return
  const nothing = [{ type: 'broker', name: '', changes: {} }] as const
  await visitor.client.admin.configs.alter(nothing, { validateOnly: true }).catch((error: Error) => {
    if (error.cause instanceof KafkaError && error.cause.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      throw new PageError(
        403,
        `${visitor.name} may not change connectors.`,
        `This requires the alter-configs permission on the cluster. ${grantText(request, 'alter-configs')}`,
      )
    throw error
  })
}
