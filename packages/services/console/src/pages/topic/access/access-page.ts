import { countText, html, type Markup } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { listAcls } from '@millrace/http-auth'
import { wordsOf } from '../../access/access-page.ts'
import { grouped, resourceText, type AclGroup, userText } from '../../access/acls.ts'
import { isKnown, known } from '../../known.ts'
import { addressOf, type Page, type PageRequest, type PageView } from '../../page.ts'
import { topicOf, topicView } from '../topic-frame.ts'

const MAX_ROWS = 200

/** The ACLs of a topic. */
export const topicAccessPage: Page = { path: '/topics/:topic/access', place: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await topicOf(request)
  const rules = await topicAclsOf(request, topic)
  return topicView(topic, request, {
    tab: 'access',
    main: typeof rules === 'string' ? html`<p class="none">${rules}</p>` : tableOf(topic, rules),
    data: typeof rules === 'string' ? { topic: topic.name, reason: rules } : { topic: topic.name, rules },
  })
}

/** The ACLs that concern the topic, or why there are none to show. */
async function topicAclsOf({ visitor }: PageRequest, { name }: TopicState): Promise<readonly Acl[] | string> {
  const filter = { resourceType: 'topic', resourceName: name, patternType: 'match' } as const
  const acls = await known(listAcls(visitor.client.admin, filter), 'ACLs')
  return isKnown(acls) ? acls : acls.why
}

function tableOf({ name }: TopicState, rules: readonly Acl[]): Markup {
  const add = addressOf(['access'], { change: 'add', type: 'topic', name, 'op-read': 1 })
  const link = html`<a href="${add}">Create ACL…</a>`
  if (rules.length === 0)
    return html`<p class="none">
        No ACL matches this topic, so only super users have access, or everyone with allow.everyone.if.no.acl.found.
      </p>
      <p class="foot">${link}</p>`
  const groups = grouped(rules)
  return html`<table>
      <caption>
        ACLs of ${name}
      </caption>
      <thead>
        <tr>
          <th>Principal</th>
          <th>Operations</th>
          <th class="wide">Host</th>
          <th class="wide">Resource</th>
        </tr>
      </thead>
      <tbody>
        ${groups.slice(0, MAX_ROWS).map(rowOf)}
      </tbody>
    </table>
    ${groups.length > MAX_ROWS && html`<p class="foot">These are ${countText(MAX_ROWS)} of ${countText(groups.length)}.</p>`}
    <p class="foot">All other users are denied, except super users. ${link}</p>`
}

function rowOf(rule: AclGroup): Markup {
  const { principal, permission, operations, host } = rule
  const user = userText(principal)
  const may = wordsOf(operations)
  return html`<tr>
    <th scope="row"><a href="${addressOf(['access'], { user })}">${user}</a></th>
    <td>${permission === 'deny' ? html`<span class="err is">deny</span> ${may}` : may}</td>
    <td class="wide">${host === '*' ? 'any' : host}</td>
    <td class="wide">${resourceText(rule)}</td>
  </tr>`
}
