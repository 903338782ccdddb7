import { hash } from 'node:crypto'
import { commandText, html, type Markup, namedCommand } from '@millrace/base'
import type { Client, ConfigEntry } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { describeTopicRisks } from '@millrace/operations'
import type { Visitor } from '../../../visitors/visitor.ts'
import { changePanel } from '../../change-panel.ts'
import { rejectionReason } from '../../failures.ts'
import { buildUrl } from '../../page.ts'
import {
  describeEffect,
  describeRisk,
  inheritedValue,
  parseSetting,
  settingText,
  type SettingChange,
  typedSetting,
} from './setting-text.ts'

interface PanelOptions {
  readonly topic: TopicState
  readonly client: Client
  readonly visitor: Visitor
  readonly query: Readonly<Record<string, string | undefined>>
  readonly isAll: boolean
}

/** Renders the form that changes a setting, with a preview once the URL has a new value. */
export async function settingPanel(setting: ConfigEntry, options: PanelOptions): Promise<Markup> {
  const { query } = options
  const isReset = query['reset'] === '1'
  const typed = query['to']?.trim() ?? ''
  if (!isReset && typed === '') return renderQuestion(setting, options, null)
  const to = isReset ? null : parseSetting(setting.name, typed)
  if (to !== null && typeof to === 'object')
    return renderQuestion(setting, options, `${typed} ${to.problem}. ${to.fix}`)
  return renderPreview(setting, to, options)
}

function renderQuestion(setting: ConfigEntry, { topic, query, isAll }: PanelOptions, problem: string | null): Markup {
  const { name, value, documentation, source } = setting
  const address = ['topics', topic.name, 'settings']
  const base = { show: isAll ? 'all' : null }
  return html`<section class="ask here" aria-labelledby="change-title">
    <h2 id="change-title">Change ${name} of ${topic.name}</h2>
    ${documentation !== null && html`<p>${documentation}</p>`}
    ${problem !== null && html`<p class="note err" role="alert">${problem}</p>`}
    <form class="bar" action="${buildUrl(address)}">
      ${isAll && html`<input type="hidden" name="show" value="all" />`}
      <input type="hidden" name="change" value="${name}" />
      <label for="to">New value</label>
      <input
        id="to"
        name="to"
        class="grow mono"
        value="${query['to'] ?? typedSetting(name, value ?? '')}"
        required
        autofocus
      />
      <button class="go">Preview</button>
    </form>
    <p class="bar">
      <span class="soft">Now ${settingText(name, value)}. ${exampleValue(name)}</span>
      ${source === 'topic' && html`<a href="${buildUrl(address, { ...base, change: name, reset: 1 })}">Reset to default</a>`}
      <a class="b end" data-close href="${buildUrl(address, base)}">Cancel</a>
    </p>
  </section>`
}

function exampleValue(name: string): string {
  if (name.endsWith('retention.ms')) return 'Enter a duration such as 3d or 12h, or forever.'
  if (name.endsWith('.ms')) return 'Enter milliseconds, or a duration such as 3d or 12h.'
  return name.endsWith('.bytes') ? 'Enter bytes, or a size such as 10GB.' : ''
}

function toChange(setting: ConfigEntry, to: string | null, { partitions, settings }: TopicState): SettingChange {
  const { name, value } = setting
  const replicas = partitions[0]?.replicas.length ?? 1
  return { name, from: value ?? '', to: to ?? inheritedValue(setting) ?? '', replicas, settings }
}

/**
 * Hashes what a preview says about a change, which also depends on other settings and on the replicas. Record counts
 * are left out, because they change all the time.
 */
export async function effectDigest(
  setting: ConfigEntry,
  to: string | null,
  { topic, client }: Pick<PanelOptions, 'topic' | 'client'>,
): Promise<string> {
  const change = toChange(setting, to, topic)
  const losses = await describeTopicRisks(
    client.admin,
    topic.name,
    { changes: { [setting.name]: to } },
    { counts: false },
  )
  return hash('sha256', JSON.stringify([change.to, describeEffect(change, losses), describeRisk(change)]))
}

async function renderPreview(setting: ConfigEntry, to: string | null, options: PanelOptions): Promise<Markup> {
  const { topic, client, visitor, isAll } = options
  const { name, value, documentation } = setting
  const change = toChange(setting, to, topic)
  const effect = await effectDigest(setting, to, options)
  // Removing an override counts as a change even if its value equals the default. Without the override, the topic
  // follows future changes to the default.
  const isUnchanged = to === null ? setting.source !== 'topic' : to === value
  const refusal = isUnchanged
    ? 'It has this value already.'
    : (describeRisk(change) ??
      (await rejectionReason(client.admin.alterTopicConfigs(topic.name, { [name]: to }, { validateOnly: true }))))
  const losses = refusal === null ? await describeTopicRisks(client.admin, topic.name, { changes: { [name]: to } }) : []
  const argument = to === null ? `--delete-config ${name}` : `--config ${commandText(`${name}=${to}`)}`
  return changePanel(
    {
      title: to === null ? `Reset ${name} of ${topic.name} to the default` : `Set ${name} of ${topic.name}`,
      rows: [{ name, from: settingText(name, value), to: settingText(name, change.to) }],
      effect: describeEffect(change, losses) ?? documentation,
      command: namedCommand('topic alter', topic.name, argument),
      refusal,
      action: {
        address: buildUrl(['topics', topic.name, 'settings']),
        text: to === null ? 'Reset to default' : `Set to ${settingText(name, to)}`,
        fields: { id: topic.id, name, from: value ?? '', effect, ...(to !== null && { to }) },
      },
      cancel: buildUrl(['topics', topic.name, 'settings'], { show: isAll ? 'all' : null }),
    },
    visitor,
  )
}
