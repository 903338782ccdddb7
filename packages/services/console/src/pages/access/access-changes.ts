import { type Change, type ChangeRequest, addressOf, Refusal } from '../page.ts'
import { decodeRule } from './rule-panels.ts'
import { aclsOf, type RuleGroup, ruleText, userText } from './rules.ts'

const addRule: Change = {
  path: '/access/add',
  make: async (request) => {
    const rule = ruleOf(request)
    await request.visitor.client.admin.acls.create(aclsOf(rule))
    return { message: `The rule was added: ${ruleText(rule)}.`, to: pageOf(rule) }
  },
}

const removeRule: Change = {
  path: '/access/remove',
  make: async (request) => {
    const rule = ruleOf(request)
    const removed = (await request.visitor.client.admin.acls.delete(aclsOf(rule))).flat()
    if (removed.length === 0) throw new Refusal(409, 'This rule did not exist any more.', 'Nothing was changed.')
    return { message: `The rule was removed: ${ruleText(rule)}.`, to: pageOf(rule) }
  },
}

/** What people can change about rights. */
export const ACCESS_CHANGES: readonly Change[] = [addRule, removeRule]

function ruleOf({ form }: ChangeRequest): RuleGroup {
  const rule = decodeRule(form['rule'])
  if (rule === null) throw new Refusal(400, 'The form has no rule.', 'Open the page of the rules again.')
  return rule
}

function pageOf({ principal }: RuleGroup): string {
  return addressOf(['access'], { user: principal === 'User:*' ? null : userText(principal) })
}
