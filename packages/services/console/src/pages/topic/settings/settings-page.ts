import { countText, html, Markup } from '@millrace/base'
import type { ConfigEntry } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { DELETE_PROTECTION, TOPIC_KEYS, VALIDATION_SETTINGS } from '@millrace/settings'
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
import { column, dataTable, rowHeader } from '../../tables.ts'
import { problemNote } from '../problem-note.ts'
import { liveTopic, sameTopic } from '../live-topic.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'
import { effectDigest, settingPanel } from './setting-panel.ts'
import { inheritedValue, settingText } from './setting-text.ts'

/** The settings that brokers list only for a topic that has them. */
const LISTED_IF_SET = [...VALIDATION_SETTINGS, DELETE_PROTECTION]

/** Shows a topic's overrides next to their defaults, or all settings on request. */
export const settingsPage: Page = { path: '/topics/:topic/settings', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const { query, visitor } = request
  const topic = await (query['change'] === undefined ? resolveTopic(request) : liveTopic(request))
  const settings = await readSettings(request, topic).catch((error: unknown) =>
    problemNote(error, 'describe-configs', request),
  )
  if (settings instanceof Markup)
    return topicView(topic, request, { tab: 'settings', main: settings, data: { topic: topic.name, settings: null } })
  const own = settings.filter(({ source }) => source === 'topic')
  const isAll = query['show'] === 'all'
  const changed = settings.find(({ name }) => name === query['change'])
  const panel =
    changed === undefined ? null : await settingPanel(changed, { topic, client: visitor.client, query, visitor, isAll })
  return topicView(topic, request, {
    tab: 'settings',
    ...(panel !== null && { refreshMs: Infinity }),
    main: html`${panel}
    ${renderTable(topic, isAll ? settings : own, { isAll, total: settings.length, own: own.length })}`,
    data: { topic: topic.name, settings: (isAll ? settings : own).map(toJson) },
  })
}

/** Reads a topic's settings, including the defaults that they override. */
async function readSettings({ visitor }: PageRequest, topic: TopicState): Promise<readonly ConfigEntry[]> {
  const { configs } = visitor.client.admin
  const [settings = []] = await configs.describe([{ type: 'topic', name: topic.name }], { synonyms: true })
  const unlisted = LISTED_IF_SET.filter((name) => !settings.some((setting) => setting.name === name))
  return [...settings, ...unlisted.map(defaultEntry)].toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

function defaultEntry(name: string): ConfigEntry {
  const { default: value = null, documentation = null } = TOPIC_KEYS.get(name) ?? {}
  const source = 'default'
  return { name, value, source, readOnly: false, documentation, synonyms: [{ name, value, source }] }
}

interface Counts {
  readonly isAll: boolean
  readonly total: number
  readonly own: number
}

function renderTable(topic: TopicState, settings: readonly ConfigEntry[], { isAll, total, own }: Counts): Markup {
  const address = (query: Readonly<Record<string, string | null>>): string =>
    buildUrl(['topics', topic.name, 'settings'], query)
  const foot = html`<p class="foot bar">
    ${
      isAll
        ? html`<a href="${address({})}">Show overrides only</a>`
        : html`<a href="${address({ show: 'all' })}">Show all ${countText(total)}</a>`
    }
    <a href="${address({ show: isAll ? 'all' : null, change: 'confluent.value.schema.validation' })}"
      >Schema validation…</a
    >
    <a href="${buildUrl(['changes'], { q: topic.name, kind: 'topic' })}">Audit log</a>
  </p>`
  if (settings.length === 0)
    return html`<p class="none">This topic has no overrides: all settings are broker defaults.</p>
      ${foot}`
  const caption = isAll ? 'All settings' : 'Overrides'
  const note = isAll ? `${countText(own)} are set on this topic` : `${countText(own)} of ${countText(total)}`
  const rowStyle = ({ source }: ConfigEntry) => source !== 'topic' && 'soft'
  const changeUrl = (name: string): string => address({ show: isAll ? 'all' : null, change: name })
  const table = dataTable({ style: 'list', caption, note, rowStyle }, settings, [
    rowHeader('Setting', ({ name }) => html`<code>${name}</code>`),
    column('Value', ({ name, value }) => settingText(name, value)),
    column('Default', inheritedText, 'soft'),
    isAll && column('Description', ({ documentation }) => documentation, 'wide soft'),
    column(null, ({ name }) => html`<a href="${changeUrl(name)}" aria-label="Change ${name}">Change</a>`, 'r'),
  ])
  return html`${table} ${foot}`
}

function inheritedText(setting: ConfigEntry): string {
  const inherited = inheritedValue(setting)
  return inherited === null ? '' : settingText(setting.name, inherited)
}

function toJson(setting: ConfigEntry): object {
  const { name, value, source } = setting
  return { name, value, source, default: inheritedValue(setting) }
}

/** Overrides a topic setting, or resets it to its default. */
export const changeSetting: Change = { path: '/topics/:topic/settings', make: change }

async function change(request: ChangeRequest): Promise<ChangeResult> {
  const topic = await sameTopic(request)
  const { form, visitor } = request
  const { name = '', from = '', to = null, effect } = form
  const setting = (await readSettings(request, topic)).find((entry) => entry.name === name)
  if (setting === undefined) throw new PageError(404, `Topics have no setting ${name}.`)
  if ((setting.value ?? '') !== from)
    throw new PageError(
      409,
      `${name} of ${topic.name} was changed meanwhile: it is ${settingText(name, setting.value)} now.`,
      'Go back and preview the change again.',
    )
  if (effect !== undefined && effect !== (await effectDigest(setting, to, { topic, client: visitor.client })))
    throw new PageError(
      409,
      `Topic ${topic.name} was changed meanwhile, so setting ${name} no longer has the effect that you saw.`,
      'Nothing was changed. Go back and preview the change again.',
    )
  await visitor.client.admin.alterTopicConfigs(topic.name, { [name]: to })
  const what = to === null ? 'was reset to its default' : `is ${settingText(name, to)} now`
  return { message: `${name} of ${topic.name} ${what}.`, to: buildUrl(['topics', topic.name, 'settings']) }
}
