import { countText, html, type Markup } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { listAcls } from '@millrace/http-auth'
import { formatOperations } from '../../access/access-page.ts'
import { groupAcls, resourceText, type AclGroup, userText } from '../../access/acls.ts'
import { isKnown, tryRead } from '../../read-result.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../../page.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'

const MAX_ROWS = 200

/** The ACLs of a topic. */
export const topicAccessPage: Page = { path: '/topics/:topic/access', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const acls = await readTopicAcls(request, topic)
  return topicView(topic, request, {
    tab: 'access',
    main: typeof acls === 'string' ? html`<p class="none">${acls}</p>` : renderTable(topic, acls),
    data: typeof acls === 'string' ? { topic: topic.name, reason: acls } : { topic: topic.name, rules: acls },
  })
}

/** Returns the ACLs that apply to the topic, or a message that explains why they cannot be listed. */
async function readTopicAcls({ visitor }: PageRequest, { name }: TopicState): Promise<readonly Acl[] | string> {
  const filter = { resourceType: 'topic', resourceName: name, patternType: 'match' } as const
  const acls = await tryRead(listAcls(visitor.client.admin, filter), 'ACLs')
  return isKnown(acls) ? acls : acls.why
}

function renderTable({ name }: TopicState, acls: readonly Acl[]): Markup {
  const add = buildUrl(['access'], { change: 'add', type: 'topic', name, 'op-read': 1 })
  const link = html`<a href="${add}">Create ACL…</a>`
  if (acls.length === 0)
    return html`<p class="none">
        No ACL matches this topic, so only super users have access, or everyone with allow.everyone.if.no.acl.found.
      </p>
      <p class="foot">${link}</p>`
  const groups = groupAcls(acls)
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
        ${groups.slice(0, MAX_ROWS).map(renderRow)}
      </tbody>
    </table>
    ${groups.length > MAX_ROWS && html`<p class="foot">These are ${countText(MAX_ROWS)} of ${countText(groups.length)}.</p>`}
    <p class="foot">All other users are denied, except super users. ${link}</p>`
}

function renderRow(acl: AclGroup): Markup {
  const { principal, permission, operations, host } = acl
  const user = userText(principal)
  const may = formatOperations(operations)
  return html`<tr>
    <th scope="row"><a href="${buildUrl(['access'], { user })}">${user}</a></th>
    <td>${permission === 'deny' ? html`<span class="err is">deny</span> ${may}` : may}</td>
    <td class="wide">${host === '*' ? 'any' : host}</td>
    <td class="wide">${resourceText(acl)}</td>
  </tr>`
}
