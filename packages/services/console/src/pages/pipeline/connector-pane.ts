import { pluralize, html, type Markup, momentText, timeText } from '@millrace/base'
import { rootCause, type ConnectorState, failedTasks, type TaskState } from '../../connect/connector-state.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { countRecords } from '../topic/record-count.ts'
import { actionButtons, restartForm } from './connector-actions.ts'
import { type Chosen, connectorUrl } from './connectors.ts'

const MAX_TASKS = 100

/** Renders a connector with its tasks, and the full error of a failed task. */
export function connectorPane(chosen: Chosen, request: PageRequest): Markup {
  const { connector, task } = chosen
  const { name, outside, kind } = connector
  // Select the first failed task by default, so that its error is visible right away.
  const first = connector.state === 'FAILED' ? null : (failedTasks(connector)[0] ?? null)
  const shown = { ...chosen, task: task ?? first }
  const failing = shown.task ?? (connector.state === 'FAILED' ? connector : null)
  return html`<aside class="pane" data-panel aria-labelledby="connector">
    <h2 id="connector">${name}${task !== null && `, task ${task.id}`}</h2>
    <p class="soft">${[outside, kind === 'unknown' ? '' : kind].filter((part) => part !== '').join(', ')}</p>
    ${connector.detail?.split('\n').map((warning) => html`<p class="foot">${warning}</p>`) ?? null}
    ${failing !== null && errorPart(shown, failing, request)}
    ${task === null ? actionButtons(chosen, request) : html`<p class="foot"><a href="${connectorUrl(chosen, { workers: request.query['workers'] !== undefined })}">View connector</a></p>`}
    ${tasksTable(chosen, request)} ${deadLetters(connector, request)}
  </aside>`
}

function errorPart(
  chosen: Chosen,
  { state, trace, detail }: Pick<TaskState, 'state' | 'trace' | 'detail'>,
  request: PageRequest,
): Markup {
  if (state !== 'FAILED') return html`<p class="foot">${stateSentence(state)}${detail !== null && ` ${detail}.`}</p>`
  const { connector, task } = chosen
  const text = trace ?? 'Its worker reported no error.'
  const messages = extractMessages(text)
  const since =
    request.snapshot.findings.find(
      ({ brief, subject }) =>
        subject?.type === 'connector' &&
        subject.name === connector.name &&
        brief === (task === null ? 'has failed' : `task ${task.id} has failed`),
    )?.sinceMs ?? null
  return html`<p class="err">
      ${task === null ? 'Failed' : `Task ${task.id} failed`}${since !== null && ` at ${momentText(since, request.nowMs)}`}.${againText(detail)}
    </p>
    <h3>Error</h3>
    <pre class="box">
${messages.map((message, at) => [at === 0 ? null : '\n\n', at === messages.length - 1 ? html`<mark class="err">${message}</mark>` : message])}</pre>
    ${
      messages.join('\n') !== text.trim() &&
      html`<details>
        <summary>Stack trace</summary>
        <pre class="box">${text}</pre>
      </details>`
    }
    <h3>What to do</h3>
    <p>${adviceFor(connector, task)}</p>
    <div class="bar foot">
      ${restartForm(chosen, request)}<button type="button" data-copy="${text}">Copy error</button>
    </div>`
}

/** The messages of the error and its causes, without stack frames. */
export function extractMessages(trace: string): readonly string[] {
  const messages: string[] = []
  for (const line of trace.split('\n')) {
    if (/^\s+at |^\s*\.\.\. \d+ more/.test(line) || line.trim() === '') continue
    if (line.startsWith('Caused by: ') || messages.length === 0) messages.push(rootCause(line))
    else messages.push(`${messages.pop()}\n${line.trimEnd()}`)
  }
  // Remove duplicates, because Java repeats a cause's message in the exception that wraps it.
  return messages.filter((message, at) => !messages.slice(0, at).includes(message))
}

/**
 * Formats when a failed task will restart. Millrace workers restart tasks automatically, and report the time in
 * `detail`.
 */
function againText(detail: string | null): string {
  const [, time = ''] = /^starts again at (\S+)$/.exec(detail ?? '') ?? []
  const ms = Date.parse(time)
  return Number.isNaN(ms) ? '' : ` Restarts at ${timeText(ms)}.`
}

/**
 * Suggests how to fix a failed task. If tasks on other workers are running, the cause is probably specific to this
 * worker.
 */
function adviceFor({ tasks }: ConnectorState, task: TaskState | null): string {
  const start = 'Fix the cause of the error, then restart it.'
  const others = tasks.filter(({ state, worker }) => state === 'RUNNING' && worker !== task?.worker)
  const workers = [...new Set(others.map(({ worker }) => worker))].slice(0, 3)
  if (
    task === null ||
    workers.length === 0 ||
    tasks.some(({ state, worker }) => state === 'RUNNING' && worker === task.worker)
  )
    return start
  return `${start} ${pluralize(others.length, 'other task')} ${others.length === 1 ? 'runs' : 'run'} on ${workers.join(', ')}: look for what ${task.worker} lacks.`
}

function stateSentence(state: string): string {
  const words: Readonly<Record<string, string>> = {
    RUNNING: 'It is running.',
    PAUSED: 'It is paused.',
    STOPPED: 'It is stopped.',
    UNASSIGNED: 'It is not assigned to a worker.',
    RESTARTING: 'It is restarting.',
  }
  return words[state] ?? state
}

function tasksTable(chosen: Chosen, { query }: PageRequest): Markup {
  const { connector, task: open } = chosen
  const { tasks } = connector
  if (tasks.length === 0) return html`<p class="foot">It has no tasks.</p>`
  const shown =
    tasks.length > MAX_TASKS
      ? [...failedTasks(connector), ...tasks.filter(({ state }) => state !== 'FAILED')].slice(0, MAX_TASKS)
      : tasks
  const workers = query['workers'] !== undefined
  const tone = (state: string): string => (state === 'FAILED' ? 'err' : state === 'RUNNING' ? '' : 'warn')
  const table = dataTable({ style: 'foot', rowStyle: ({ id }) => id === open?.id && 'on' }, shown, [
    rowHeader('Task', ({ id }) => html`<a href="${connectorUrl(chosen, { task: id, workers })}">${id}</a>`),
    column('State', ({ state }) => html`<span class="${tone(state)}">${state.toLowerCase()}</span>`),
    column('Worker', ({ worker }) => worker),
  ])
  return html`${table}
  ${shown.length < tasks.length && html`<p class="foot">${MAX_TASKS} of ${pluralize(tasks.length, 'task')}.</p>`}`
}

/** The dead letter queue of a sink. */
function deadLetters({ deadLetters: name }: ConnectorState, { snapshot }: PageRequest): Markup {
  const topic = snapshot.topics.get(name ?? '')
  if (topic === undefined) return html``
  const count = countRecords(topic)
  const records = count === null ? 'An unknown number of records' : pluralize(count, 'record')
  return html`<p class="foot">
    <a href="${buildUrl(['dead-letters', topic.name])}">${records} in the dead letter queue</a>
  </p>`
}
