import { html } from '@millrace/base'

const KEYS_OF_PAGES = [
  [['/'], 'search, or filter the current list'],
  [['G', 'letter'], 'go to a page; the menu shows its letter'],
  [['J', 'K'], 'next row, previous row'],
  [['Enter', 'Esc'], 'open or close the row'],
  [['[', ']'], 'previous tab, next tab'],
  [['L'], 'turn live records on or off'],
  [['Y'], 'copy the URL of the current view'],
  [['Ctrl', 'Enter'], 'run the query'],
] as const

/** The list of keyboard shortcuts. The browser script handles them. */
export const SHORTCUTS = html`<div class="ask" id="keys" popover>
  <h2>Keyboard shortcuts</h2>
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
