import { setTimeout as sleep } from 'node:timers/promises'
import { countText, html, type Markup } from '@millrace/base'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { listSubjects } from '../schemas/subjects.ts'
import { REGISTRY_WAIT_MS } from '../schemas/user-schemas.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { settingText } from '../topic/settings/setting-text.ts'
import { exactMatch, type Found, findMatches } from './matches.ts'
import { type FoundSetting, settingsWith } from './settings.ts'

const ROWS = 100

/** Finds topics, groups, brokers, subjects and settings by name. A unique exact match opens directly. */
export const findPage: Page = { path: '/find', menuItem: null, show: view }

async function view(request: PageRequest): Promise<PageView> {
  const text = (request.query['q'] ?? '').trim()
  const found = findMatches(request.snapshot, text, await subjectNames(request))
  const exact = exactMatch(found, text)
  const settings = text === '' ? [] : await settingsWith(text, request)
  return {
    title: text === '' ? 'Search' : `${text} · Search`,
    main: html`<h1>${renderHeading(text, found, settings)}</h1>
      ${!(found.isSimilar && settings.length > 0) && matchTable(found)} ${settings.length > 0 && settingTable(settings)}`,
    data: { text, matches: found.matches.slice(0, ROWS), isSimilar: found.isSimilar, settings },
    refreshMs: Infinity,
    ...(exact !== null && { to: exact.address }),
  }
}

/** Returns no names if there is no registry or it fails, so that everything else can still be found. */
async function subjectNames(request: PageRequest): Promise<readonly string[]> {
  const subjects = await Promise.race([
    listSubjects(request).catch(() => []),
    sleep(REGISTRY_WAIT_MS, [], { ref: false }),
  ])
  return subjects.map(({ name }) => name)
}

function renderHeading(text: string, { matches, isSimilar }: Found, settings: readonly FoundSetting[]): string {
  if (text === '') return 'Type the name of a topic, group, broker, subject or setting.'
  if (!isSimilar && matches.length > 0)
    return `${countText(matches.length)} ${matches.length === 1 ? 'name has' : 'names have'} “${text}”`
  if (settings.length > 0) return `Settings with “${text}”`
  return matches.length === 0
    ? `Nothing has “${text}” in its name.`
    : `Nothing has “${text}” in its name. Did you mean this?`
}

function matchTable({ matches, isSimilar }: Found): Markup | null {
  if (matches.length === 0) return null
  const rows = matches.slice(0, ROWS).map(
    ({ kind, name, address }) =>
      html`<tr>
        <td class="when soft">${kind}</td>
        <th scope="row"><a href="${address}">${name}</a></th>
      </tr>`,
  )
  return html`<table class="list gap">
      <caption class="sr">
        ${isSimilar ? 'Similar names' : 'Names'}
      </caption>
      <tbody>
        ${rows}
      </tbody>
    </table>
    ${matches.length > ROWS && html`<p class="foot">These are the first ${countText(ROWS)}. Type more of the name.</p>`}`
}

function settingTable(settings: readonly FoundSetting[]): Markup {
  return dataTable({ style: 'gap', caption: 'Settings' }, settings, [
    rowHeader('Setting', ({ name }) => html`<code>${name}</code>`),
    column('Broker value', ({ name, value }) => value !== null && settingText(name, value)),
    column('Description', ({ documentation }) => documentation, 'wide soft'),
    column('Topic overrides', ({ topics, topicCount }) => [
      topics.map(
        ({ name, value }) => html`<a href="${buildUrl(['topics', name, 'settings'])}">${name}</a> ${value}<br />`,
      ),
      topicCount > topics.length && ` and ${countText(topicCount - topics.length)} others`,
    ]),
  ])
}
