import { countText, ErrorCode, html, type Markup } from '@millrace/base'
import { type Acl, KafkaError } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { wordsOf } from '../../access/access-page.ts'
import { grouped, resourceText, type RuleGroup, userText } from '../../access/rules.ts'
import { addressOf, type Page, type PageRequest, type PageView } from '../../page.ts'
import { topicOf, topicView } from '../topic-frame.ts'

const MAX_ROWS = 200

/** Who may do what with a topic. */
export const topicAccessPage: Page = { path: '/topics/:topic/access', place: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await topicOf(request)
  const rules = await rulesOf(request, topic)
  return topicView(topic, request, {
    tab: 'access',
    main: typeof rules === 'string' ? html`<p class="none">${rules}</p>` : tableOf(topic, rules),
    data: typeof rules === 'string' ? { topic: topic.name, reason: rules } : { topic: topic.name, rules },
  })
}

const REASONS = new Map<ErrorCode, string>([
  [ErrorCode.SECURITY_DISABLED, 'This cluster has no rules: whoever reaches it may do everything.'],
  [
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    'You may not see the rules. Somebody who may change them can allow it: millrace acl add --cluster --user NAME --allow describe',
  ],
])

/** The rules that concern the topic, or why there are none to show. */
async function rulesOf({ visitor }: PageRequest, { name }: TopicState): Promise<readonly Acl[] | string> {
  try {
    return await visitor.client.admin.acls.list({ resourceType: 'topic', resourceName: name, patternType: 'match' })
  } catch (error) {
    const reason = error instanceof KafkaError ? REASONS.get(error.code) : undefined
    if (reason === undefined) throw error
    return reason
  }
}

function tableOf({ name }: TopicState, rules: readonly Acl[]): Markup {
  const add = addressOf(['access'], { change: 'add', type: 'topic', name, 'op-read': 1 })
  const link = html`<a href="${add}">New rule…</a>`
  if (rules.length === 0)
    return html`<p class="none">
        No rule names this topic, so only super users may use it; everybody with allow.everyone.if.no.acl.found.
      </p>
      <p class="foot">${link}</p>`
  const groups = grouped(rules)
  return html`<table>
      <caption>
        Who may use ${name}
      </caption>
      <thead>
        <tr>
          <th>User</th>
          <th>May</th>
          <th class="wide">From</th>
          <th class="wide">Rule for</th>
        </tr>
      </thead>
      <tbody>
        ${groups.slice(0, MAX_ROWS).map(rowOf)}
      </tbody>
    </table>
    ${groups.length > MAX_ROWS && html`<p class="foot">These are ${countText(MAX_ROWS)} of ${countText(groups.length)}.</p>`}
    <p class="foot">All others are refused, except super users. ${link}</p>`
}

function rowOf(rule: RuleGroup): Markup {
  const { principal, permission, operations, host } = rule
  const user = userText(principal)
  const may = wordsOf(operations)
  return html`<tr>
    <th scope="row"><a href="${addressOf(['access'], { user })}">${user}</a></th>
    <td>${permission === 'deny' ? html`<span class="err is">not</span> ${may}` : may}</td>
    <td class="wide">${host === '*' ? 'anywhere' : host}</td>
    <td class="wide">${resourceText(rule)}</td>
  </tr>`
}
