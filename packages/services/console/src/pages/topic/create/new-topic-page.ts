import { commandText, pluralize, countText, html, type Markup, settingValue } from '@millrace/base'
import type { NewTopic } from '@millrace/client'
import { changePanel } from '../../change-panel.ts'
import { rejectionReason } from '../../failures.ts'
import { selectOptions } from '../../forms.ts'
import {
  buildUrl,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type Page,
  type PageRequest,
  type PageView,
  PageError,
} from '../../page.ts'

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
  const topic = typed.name === '' || request.query['edit'] === '1' ? null : topicFrom(typed)
  const panel = topic === null ? null : await renderPanel(topic, request)
  return {
    title: 'Create topic',
    path: html`<a href="/topics">Topics</a> / new`,
    main: html`<h1>Create topic</h1>
      <div class="gap">${panel ?? renderForm(typed)}</div>`,
    data: { topic },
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

function topicFrom({ name, partitions, replicas, kept, policy }: TopicForm): NewTopic {
  const retention = kept === '' ? null : settingValue('retention.ms', kept)
  if (typeof retention === 'object' && retention !== null)
    throw new PageError(400, `${kept} ${retention.problem}.`, retention.fix)
  return {
    name,
    ...(partitions !== '' && { partitions: parseInteger('Partitions', partitions, MAX_PARTITIONS) }),
    ...(replicas !== '' && { replicationFactor: parseInteger('Replication factor', replicas, MAX_REPLICAS) }),
    configs: {
      ...(policy !== '' && { 'cleanup.policy': policy }),
      ...(retention !== null && { 'retention.ms': retention }),
    },
  }
}

function parseInteger(field: string, text: string, max: number): number {
  const number = Number(text)
  if (Number.isInteger(number) && number > 0 && number <= max) return number
  throw new PageError(
    400,
    `${field}: “${text}” is not a number from 1 to ${countText(max)}.`,
    'Go back and correct it.',
  )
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
    <input id="kept" name="kept" value="${kept}" placeholder="broker default; 7 days" />
    <div class="bar"><button class="go">Preview</button> <a class="b" data-close href="/topics">Cancel</a></div>
  </form>`
}

async function renderPanel(topic: NewTopic, { visitor, query }: PageRequest): Promise<Markup> {
  const { name, partitions, replicationFactor, configs = {} } = topic
  const counts = [
    partitions === undefined ? 'the default number of partitions' : pluralize(partitions, 'partition'),
    replicationFactor === undefined ? 'the default number of replicas' : pluralize(replicationFactor, 'replica'),
  ]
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
      effect: `It gets ${counts.join(' and ')}.`,
      command: ['millrace topic create', commandText(name), ...options].join(' '),
      refusal,
      action: { address: '/topics/new', text: `Create ${name}`, fields: { ...fields } },
      cancel: buildUrl(['topics', 'new'], { ...fields, edit: 1 }),
    },
    visitor,
  )
}

export const createTopic: Change = { path: '/topics/new', make: create }

async function create({ form, visitor }: ChangeRequest): Promise<ChangeResult> {
  const topic = topicFrom(parseForm(form))
  await visitor.client.admin.createTopic(topic)
  return { message: `Created topic ${topic.name}.`, to: buildUrl(['topics', topic.name]) }
}
