import { html } from '@millrace/base'

const KEYS_OF_PAGES = [
  [['/'], 'find; on a list, filter it'],
  [['G', 'letter'], 'go to a page; its letter stands in the menu'],
  [['J', 'K'], 'next row, previous row'],
  [['Enter', 'Esc'], 'open the row, close it'],
  [['[', ']'], 'previous tab, next tab'],
  [['L'], 'live records on or off'],
  [['Y'], 'copy the address of what you see'],
  [['Ctrl', 'Enter'], 'run the query'],
] as const

/** The list of keys. The script of the pages handles them. */
export const KEYS = html`<div class="ask" id="keys" popover>
  <h2>Keys</h2>
  <table>
    <tbody>
      ${KEYS_OF_PAGES.map(
        ([keys, effect]) =>
          html`<tr>
            <td class="when">${keys.map((key) => html`<kbd>${key}</kbd> `)}</td>
            <td>${effect}</td>
          </tr>`,
      )}
    </tbody>
  </table>
</div>`
