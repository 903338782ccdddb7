import { commandText, countText, html, type Markup, namedCommand, pluralize } from '@millrace/base'
import type { NewTopic } from '@millrace/client'
import { changePanel } from '../../change-panel.ts'
import { rejectionReason } from '../../failures.ts'
import { selectOptions } from '../../forms.ts'
import {
  buildUrl,
  messagesPath,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type Page,
  type PageRequest,
  type PageView,
  PageError,
} from '../../page.ts'
import { parseSetting, settingText } from '../settings/setting-text.ts'

/** The fields of the form for a new topic. An empty field means the broker default. */
interface TopicForm {
  readonly name: string
  readonly partitions: string
  readonly replicas: string
  readonly kept: string
  readonly policy: string
}

const POLICIES = {
  '': 'delete: remove records after the retention time',
  compact: 'compact: keep the latest record of each key',
  'compact,delete': 'compact and delete',
} as const

/** The largest partition count that the Kafka protocol can express. */
export const MAX_PARTITIONS = 2 ** 31 - 1
const MAX_REPLICAS = 2 ** 15 - 1

/** The form for creating a topic, with the equivalent CLI command. */
export const newTopicPage: Page = { path: '/topics/new', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const typed = parseForm(request.query)
  const problem = formProblem(typed)
  const topic = typed.name === '' || request.query['edit'] === '1' || problem !== null ? null : topicFrom(typed)
  const panel = topic === null ? null : await renderPanel(topic, request)
  return {
    title: 'Create topic',
    path: html`<a href="/topics">Topics</a> / new`,
    main: html`<h1>Create topic</h1>
      ${problem !== null && html`<p class="note err below" role="alert">${problem}</p>`}
      <div class="gap">${panel ?? renderForm(typed)}</div>`,
    data: { topic, problem },
    ...(problem !== null && { status: 400 }),
    refreshMs: Infinity,
  }
}

function parseForm(given: Readonly<Record<string, string | undefined>>): TopicForm {
  const text = (name: string): string => given[name]?.trim() ?? ''
  return {
    name: text('name'),
    partitions: text('partitions'),
    replicas: text('replicas'),
    kept: text('kept'),
    policy: text('policy'),
  }
}

/** Converts a form that has no problem. */
function topicFrom({ name, partitions, replicas, kept, policy }: TopicForm): NewTopic {
  const retention = retentionOf(kept)
  return {
    name,
    ...(partitions !== '' && { partitions: Number(partitions) }),
    ...(replicas !== '' && { replicationFactor: Number(replicas) }),
    configs: {
      ...(policy !== '' && { 'cleanup.policy': policy }),
      ...(kept !== '' && typeof retention === 'string' && { 'retention.ms': retention }),
    },
  }
}

function formProblem({ partitions, replicas, kept }: TopicForm): string | null {
  const retention = retentionOf(kept)
  if (typeof retention !== 'string') return `Retention: “${kept}” ${retention.problem}. ${retention.fix}`
  return (
    countProblem('Partitions', partitions, MAX_PARTITIONS) ?? countProblem('Replication factor', replicas, MAX_REPLICAS)
  )
}

function countProblem(field: string, text: string, max: number): string | null {
  const number = Number(text)
  const isValid = text === '' || (Number.isInteger(number) && number > 0 && number <= max)
  return isValid ? null : `${field}: “${text}” is not a number from 1 to ${countText(max)}.`
}

function retentionOf(text: string): ReturnType<typeof parseSetting> {
  return text === '' ? text : parseSetting('retention.ms', text)
}

function renderForm({ name, partitions, replicas, kept, policy }: TopicForm): Markup {
  return html`<form class="fields" action="/topics/new">
    <label for="name">Name</label>
    <input id="name" name="name" value="${name}" required autofocus autocomplete="off" placeholder="orders" />
    <label for="partitions">Partitions</label>
    <input id="partitions" name="partitions" value="${partitions}" inputmode="numeric" placeholder="broker default" />
    <label for="replicas">Replication factor</label>
    <input id="replicas" name="replicas" value="${replicas}" inputmode="numeric" placeholder="broker default" />
    <label for="policy">Cleanup policy</label>
    <select id="policy" name="policy">
      ${selectOptions(Object.entries(POLICIES), policy)}
    </select>
    <label for="kept">Retention</label>
    <input id="kept" name="kept" value="${kept}" placeholder="broker default; 7 days, forever" />
    <div class="bar"><button class="go">Preview</button> <a class="b" data-close href="/topics">Cancel</a></div>
  </form>`
}

async function renderPanel(topic: NewTopic, { visitor, query }: PageRequest): Promise<Markup> {
  const { name, partitions, replicationFactor, configs = {} } = topic
  const counts = [
    partitions === undefined ? 'the default number of partitions' : pluralize(partitions, 'partition'),
    replicationFactor === undefined ? 'the default number of replicas' : pluralize(replicationFactor, 'replica'),
  ]
  const kept = configs['retention.ms']?.toString()
  const fields = parseForm(query)
  const options = [
    ...(partitions === undefined ? [] : [`--partitions ${partitions}`]),
    ...(replicationFactor === undefined ? [] : [`--replication-factor ${replicationFactor}`]),
    ...Object.entries(configs).map(([key, value]) => `--config ${commandText(`${key}=${value}`)}`),
  ]
  const refusal = await rejectionReason(visitor.client.admin.createTopic(topic, { validateOnly: true }))
  return changePanel(
    {
      title: `Create topic ${name}`,
      effect: `It gets ${counts.join(' and ')}.${kept === undefined ? '' : ` Retention: ${settingText('retention.ms', kept)}.`}`,
      command: namedCommand('topic create', name, ...options),
      refusal,
      action: { address: '/topics/new', text: `Create ${name}`, fields: { ...fields } },
      cancel: buildUrl(['topics', 'new'], { ...fields, edit: 1 }),
    },
    visitor,
  )
}

export const createTopic: Change = { path: '/topics/new', make: create }

async function create({ form, visitor }: ChangeRequest): Promise<ChangeResult> {
  const typed = parseForm(form)
  const problem = formProblem(typed)
  if (problem !== null) throw new PageError(400, problem, 'Go back and correct it.')
  const topic = topicFrom(typed)
  await visitor.client.admin.createTopic(topic)
  return { message: `Created topic ${topic.name}.`, to: buildUrl(messagesPath(topic.name)) }
}
