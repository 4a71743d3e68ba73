// Makes assets/vendor from the packages that package-lock.json pins: CodeMirror as one file, and the licences of all that is in it.
//   node tools/bundle.js           writes them
//   node tools/bundle.js --check   fails if they are not what it would write

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { build } from 'esbuild';

const ROOT = join(import.meta.dirname, '..');
const BANNER = '// CodeMirror 6, by Marijn Haverbeke and others: see LICENSES.txt beside this file. Made by tools/bundle.js.';

const {
  outputFiles: [bundle],
  metafile,
} = await build({
  absWorkingDir: ROOT,
  entryPoints: ['tools/codemirror.js'],
  bundle: true,
  format: 'esm',
  minify: true,
  lineLimit: 500,
  banner: { js: BANNER },
  metafile: true,
  write: false,
});

/** @param {string} folder */
async function licenceOf(folder) {
  const { name, version } = JSON.parse(await readFile(join(ROOT, folder, 'package.json'), 'utf8'));
  return `${name} ${version}\n\n${(await readFile(join(ROOT, folder, 'LICENSE'), 'utf8')).trim()}\n`;
}

const folders = Object.keys(metafile.inputs).flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
const licences = await Promise.all([...new Set(folders)].sort().map(licenceOf));

for (const [name, text] of [
  ['codemirror.js', bundle.text],
  ['LICENSES.txt', licences.join(`\n${'-'.repeat(80)}\n\n`)],
]) {
  const path = join(ROOT, 'assets/vendor', name);
  if (!process.argv.includes('--check')) {
    await writeFile(path, text);
  } else if ((await readFile(path, 'utf8')) !== text) {
    console.error(`${path} is not what its packages give: run node tools/bundle.js`);
    process.exitCode = 1;
  }
}
