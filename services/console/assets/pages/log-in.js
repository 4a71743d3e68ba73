// The log-in with a SQL role.

import { logIn, reportOf } from '../lib/api.js';
import { html, replace } from '../lib/dom.js';
import { message } from '../lib/widgets.js';

/** @import { Report } from '../lib/api.js' */

const ENDED = { severity: 'NOTICE', code: '00000', message: 'Your log-in has ended', detail: 'An open transaction was rolled back.' };

/** @param {Report | undefined} refusal */
export function logInPage(refusal) {
  const hasEnded = sessionStorage.getItem('ended') !== null;
  sessionStorage.removeItem('ended');

  const plain = { required: true, autocapitalize: 'none', spellcheck: 'false' };
  const user = html('input', { ...plain, name: 'user', autocomplete: 'username', autofocus: true });
  const password = html('input', { required: true, name: 'password', type: 'password', autocomplete: 'current-password' });
  const database = html('input', { ...plain, name: 'database', value: localStorage.getItem('database') ?? 'app' });
  const button = html('button', { class: 'primary' }, 'Log in');
  const said = html('div', {}, refusal ? message(refusal, 'error') : hasEnded && message(ENDED, 'note'));

  /** @param {SubmitEvent} event */
  async function submit(event) {
    event.preventDefault();
    button.disabled = true;
    try {
      await logIn({ user: user.value, password: password.value, database: database.value });
      localStorage.setItem('database', database.value);
      location.reload();
    } catch (error) {
      replace(said, message(reportOf(error), 'error'));
      button.disabled = false;
      password.select();
    }
  }

  return html(
    'main',
    { class: 'log-in' },
    html(
      'form',
      { class: 'panel', submit },
      html('h1', { class: 'brand' }, html('img', { src: '/icon.svg', alt: '' }), 'Meridian'),
      html('p', { class: 'lead' }, 'Log in with your SQL role. You will see what psql shows you at this router.'),
      html('label', {}, 'Role', user),
      html('label', {}, 'Password', password),
      html('label', {}, 'Database', database),
      said,
      button,
    ),
  );
}
