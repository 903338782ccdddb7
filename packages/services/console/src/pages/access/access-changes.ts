import { type Change, type ChangeRequest, addressOf, Refusal } from '../page.ts'
import { decodeAcl } from './acl-panels.ts'
import { aclsOf, type AclGroup, aclText, userText } from './acls.ts'

const addAcl: Change = {
  path: '/access/add',
  make: async (request) => {
    const rule = aclOf(request)
    await request.visitor.client.admin.acls.create(aclsOf(rule))
    return { message: `The ACL was added: ${aclText(rule)}.`, to: pageOf(rule) }
  },
}

const removeAcl: Change = {
  path: '/access/remove',
  make: async (request) => {
    const rule = aclOf(request)
    const removed = (await request.visitor.client.admin.acls.delete(aclsOf(rule))).flat()
    if (removed.length === 0) throw new Refusal(409, 'This ACL no longer exists.', 'Nothing was changed.')
    return { message: `The ACL was removed: ${aclText(rule)}.`, to: pageOf(rule) }
  },
}

/** The changes that users can make to ACLs. */
export const ACCESS_CHANGES: readonly Change[] = [addAcl, removeAcl]

function aclOf({ form }: ChangeRequest): AclGroup {
  const rule = decodeAcl(form['rule'])
  if (rule === null) throw new Refusal(400, 'The form has no ACL.', 'Reload the ACLs page.')
  return rule
}

function pageOf({ principal }: AclGroup): string {
  return addressOf(['access'], { user: principal === 'User:*' ? null : userText(principal) })
}
