import { countText, heavyCreators, html, type Markup, sizeText, type StateReport } from '@millrace/base'
import { stateKindText } from '@millrace/diagnostics'
import { shareText } from '../../charts/share-bar.ts'

/** Lists a broker's budgets for the state that clients create. */
export function budgetsTable(budgets: readonly StateReport[]): Markup {
  return html`<table>
    <caption>
      Memory budgets
    </caption>
    <thead>
      <tr>
        <th>State</th>
        <th class="r">Count</th>
        <th class="r">Used</th>
        <th class="r">Refusals</th>
        <th>Top creator</th>
      </tr>
    </thead>
    <tbody>
      ${budgets.map(budgetRow)}
    </tbody>
  </table>`
}

function budgetRow(budget: StateReport): Markup {
  const { kind, count, usedBytes, budgetBytes, rejected } = budget
  const [top] = heavyCreators(budget)
  return html`<tr>
    <th scope="row">${stateKindText(kind)}</th>
    <td class="r">${countText(count)}</td>
    <td class="r">${shareText(usedBytes / budgetBytes)} of ${sizeText(budgetBytes)}</td>
    <td class="r">${countText(rejected)}</td>
    <td>${top !== undefined && `${top.clientId || '(no id)'}, ${countText(Math.round(top.perSecond))}/s`}</td>
  </tr>`
}
