// Adapts the page of Stateright 0.31. This text is served in front of its `app.js`, whose functions are hoisted: so
// they can be replaced here, before the page first calls them. `states.rs` defines `dynamo`.
{
    const stock = { App, Status, Step, fetch: fetch.bind(window) };
    const one = (selector) => document.querySelector(selector);
    const [diagram, path] = [one('.hscroll'), one('.path-list')];
    const make = (tag, fields) => Object.assign(document.createElement(tag), fields);

    // Each request names its scenario, because the server may have been replaced since this page was loaded. A refused
    // request never ends, and the page loads again. The successors come without diagrams.
    window.fetch = async (url, ...rest) => {
        const response = await stock.fetch(`${url.replace(/^\/\.states/, '/.successors')}?${dynamo.identity}`, ...rest);
        return response.status === 409 ? new Promise(() => location.reload()) : response;
    };
    const isServed = () => fetch('/.identity').then(() => true, () => false);
    const STOPPED = 'The server has stopped.';
    window.onfocus = document.onvisibilitychange = async () => {
        if (!(await isServed())) one('#note').textContent = STOPPED;
    };

    // The server words each verdict. Stateright's page knows no "inconclusive", and guesses the truth in a state.
    getProperty = getPropertyForState = ([expectation, name, discoveryPath, more]) =>
        ({ expectation, name, discoveryPath, ...more, summary: `${more.summary}: ` });

    Status = function (status) {
        stock.Status.call(this, status);
        this.scenario = status.scenario ?? '';
        this.settings = status.settings ?? '';
        this.bounds = status.bounds ?? '';
        this.caveats = (status.caveats ?? []).join(' ');
        this.progress = status.limit ? `Stopped, ${status.limit} came first` : this.progress;
    };

    Step = function (step) {
        stock.Step.call(this, step);
        this.action = step.prevStep ? this.action : 'choose a run';
        this.icons = [...new Set(this.properties.map((property) => property.icon))].join('');
        this.findings = this.properties.filter((property) => property.finding);
    };

    // Returns the link that the page must show. A link of another scenario leads to the server's first run, with a note.
    let firstNote = '';
    function ownLink() {
        const isForeign = location.search && location.search !== `?${dynamo.identity}`;
        if (isForeign) firstNote = 'The server has changed: that link is of another scenario. This is the one that it shows now.';
        return isForeign || !location.hash ? dynamo.opening : `/?${dynamo.identity}${location.hash}`;
    }

    App = function () {
        // Stateright's page fails on a link with an impossible step, so it first gets an empty one.
        const link = ownLink();
        history.replaceState(history.state, '', '#/steps');
        stock.App.call(this);
        history.replaceState(history.state, '', link);
        this.showPerStateProperties(true);
        window.onhashchange = () => follow(this);
        window.onpopstate = () => location.search === `?${dynamo.identity}` || follow(this);
        Step.PRE_INIT.fetchNextSteps().then(() => setTimeout(window.onhashchange));
    };

    // Goes as far as the link fits.
    async function follow(app) {
        history.replaceState(history.state, '', ownLink());
        const link = location.hash;
        const [steps, query] = link.split('?');
        let note = firstNote;
        const server = await isServed();
        let last = Step.PRE_INIT;
        for (const index of steps.split('/').slice(2).filter(Boolean)) {
            const next = await last.fetchNextSteps();
            if (!next?.[+index]) {
                note = 'This link does not fit the scenario. These are the steps that are still possible.';
                break;
            }
            last = next[+index];
        }
        await last.fetchNextSteps();
        if (last.path) last.drawing ??= await fetch(`/.diagram${last.path}`).then((it) => it.json()).catch(() => null);
        if (link !== location.hash) return;
        firstNote = '';
        const all = last.pathSteps();
        const offset = Math.max(0, parseInt(new URLSearchParams(query).get('offset')) || 0);
        const selected = Math.max(0, all.length - 1 - offset);
        app.farthestStep(last);
        app.selectedStep(all[selected]);
        one('#note').textContent = note;
        showAhead(all[selected].path);
        one('#what-if').onclick = () => ahead(all[selected].path, app);
        diagram.innerHTML = last.drawing?.svg ?? '';
        diagram.style.setProperty('--width', `${diagram.querySelector('svg')?.getAttribute('width') ?? 0}px`);
        caption(last.drawing ?? {});
        if (!server) one('#note').textContent = STOPPED;
        if (!last.drawing) {
            one('#flying').textContent = '';
            return describe('');
        }
        // The first two entries of the list are not actions.
        const number = Math.max(0, last.drawing.setup + selected - 1);
        const flying = last.drawing.flying[number];
        one('#flying').textContent = [`messages in flight: ${flying.length}`, ...flying].join('\n');
        describe(all[selected].state ?? '');
        fold(last.drawing, number);
        reveal(last.drawing.tops, number);
    }

    // The nodes get a box of their own, which never scrolls. The findings and the messages are shown elsewhere.
    function describe(state) {
        const parts = state.split(/\n(?! )/).filter((part) => part && !/^messages in flight|: FALSE$/.test(part));
        const isOfNodes = (part) => /^(nodes\n|cut off |not heard )/.test(part);
        one('#nodes').textContent = parts.filter(isOfNodes).join('\n').replace(/^nodes\n|^ +/gm, '');
        one('#rest').textContent = parts.filter((part) => !isOfNodes(part)).join('\n');
    }

    // Writes the verdict and its cause above the diagram, and marks the steps of the cause.
    function caption({ answer, cause, marks, tops }) {
        one('#answer').textContent = answer ?? '';
        one('#cause').textContent = cause ?? '';
        one('#marks').replaceChildren(...(marks ?? []).map(([number, action]) => {
            const [svg, top] = [diagram.querySelector('svg'), tops[number - 1]];
            const height = tops.find((next) => next > top) - top;
            svg.insertAdjacentHTML('afterbegin', `<rect class="named" y="${top}" width="100%" height="${height}" fill="#ffe9a8"/>`);
            const band = svg.firstChild;
            const onclick = () => band.scrollIntoView({ block: 'center' });
            return make('button', { textContent: `Step ${number}: ${action}`, title: action, onclick });
        }));
    }

    // Lists the verdicts on the runs that go on from the state at `path`, and keeps them for a return to that state.
    const answersAhead = new Map();
    function showAhead(path) {
        one('#ahead').replaceChildren(...(answersAhead.get(path) ?? []));
        one('#what-if').disabled = !path || answersAhead.has(path);
    }
    async function ahead(path, app) {
        answersAhead.set(path, [make('p', { textContent: 'Exploring everything that can follow.' })]);
        showAhead(path);
        const { verdicts, caveats } = await fetch(`/.ahead${path}`).then((it) => it.json())
            .catch(async () => ({ verdicts: [], caveats: [await isServed() ? 'The server has no answer for this state.' : STOPPED] }));
        // The server has added a start for each run.
        Step._NEXT_STEPS = {};
        const lines = verdicts.map(({ answer, link }) => {
            const line = make('p', { textContent: `${answer} ` });
            if (link) line.append(make('a', { href: `#/steps/${link}`, textContent: 'Watch the run' }));
            return line;
        });
        lines.push(make('p', { textContent: caveats.join(' ') }));
        answersAhead.set(path, lines);
        if (app.selectedStep().path === path) showAhead(path);
        if (verdicts.length) return;
        // The search has failed, so the user may ask again.
        answersAhead.delete(path);
        if (app.selectedStep().path === path) one('#what-if').disabled = false;
    }

    // Gives the list the numbers and the folds of the diagram. The fold with the step `number` is open.
    function fold({ setup, folds }, number) {
        for (const [place, item] of [...path.children].entries()) {
            item.value = setup + place - 1;
            const [first, last] = folds.find(([first, last]) => place > 1 && first <= item.value && item.value <= last) ?? [];
            const isFolded = number < first || number > last;
            item.hidden = isFolded && item.value > first;
            item.firstElementChild.dataset.fold = isFolded ? ` … gossip up to step ${last}` : '';
        }
        one('.is-selected-state')?.scrollIntoView({ block: 'nearest' });
    }

    // A diagram that is wider than its box shrinks to fit. Returns the pixels for one unit of its coordinates.
    const scaleOf = (svg) => svg.getScreenCTM().d;

    // Dims the steps after `number`, and scrolls to it.
    function reveal(tops, number) {
        const svg = diagram.querySelector('svg');
        if (number < tops.length - 1) {
            const end = tops.find((top) => top > (tops[number - 1] ?? 0));
            svg.insertAdjacentHTML('beforeend', `<rect class="later" y="${end}" width="100%" height="100%" fill="#fff" opacity=".6"/>`);
            diagram.scrollTo(0, (end - svg.viewBox.baseVal.y) * scaleOf(svg) - 0.7 * diagram.clientHeight);
        } else {
            diagram.scrollTo(0, diagram.scrollHeight);
        }
        diagram.onscroll();
    }

    // The names of clients and nodes stay in sight above a long run. The labels beneath them are hidden.
    diagram.onscroll = () => {
        const svg = diagram.querySelector('svg');
        if (!svg) return;
        const scrolled = diagram.scrollTop / scaleOf(svg);
        for (const label of svg.querySelectorAll('.word')) {
            const y = label.getAttribute('y') - svg.viewBox.baseVal.y - scrolled;
            label.style.display = y > 0 && y < 36 ? 'none' : '';
        }
        for (const head of svg.querySelectorAll('.client:not(.fold), .box, .name[text-anchor=middle]')) {
            head.style.transform = `translateY(${scrolled}px)`;
            svg.append(head);
        }
    };
    new ResizeObserver(diagram.onscroll).observe(diagram);
    delete diagram.dataset.bind;
    diagram.textContent = 'Loading the run.';

    // The check has ended, and a state has one text.
    one('[onclick="runToCompletion()"]').remove();
    one('[data-bind="checked: isCompleteState"]').parentElement.remove();
    one('[data-bind="checked: isCompact"]').parentElement.remove();

    // The check has made many searches, and only the sum of their states means something.
    for (const count of ['stateCount', 'maxDepth']) one(`[data-bind="text: ${count}"]`).parentElement.remove();

    const status = one('[data-bind="with: status"]');
    status.id = 'status';
    status.insertAdjacentHTML('afterbegin', '<li><label>Scenario:</label> <span data-bind="text: scenario"></span></li>');
    status.insertAdjacentHTML('beforeend', '<li><label>Bounds:</label> <span data-bind="text: bounds"></span></li>');
    one('[data-bind*="Recent path"]').dataset.bind = 'text: progress';

    const verdicts = one('[data-bind*="status().properties"]');
    verdicts.id = 'verdicts';
    verdicts.firstElementChild.dataset.bind = 'attr: {title: p.meaning}';
    verdicts.previousElementSibling.remove();
    verdicts.insertAdjacentHTML('afterend', '<p id="caveats" data-bind="text: status().caveats"></p>');

    // The run comes first, with its caption. The selected state is below it.
    const [heading, state] = [diagram.previousElementSibling, diagram.nextElementSibling];
    diagram.insertAdjacentHTML('beforebegin', `<p id="note" role="alert"></p>
        <div id="caption" class="color-dark padding-small rounded"><p id="settings" data-bind="text: status().settings"></p>
        <p><b id="answer"></b> <span id="cause"></span> <span id="marks"></span></p></div>`);
    diagram.after(heading);
    heading.append(make('button', { id: 'what-if', textContent: 'What can still go wrong from here?' }));
    heading.insertAdjacentHTML('afterend', `<div id="ahead" class="color-dark padding-small rounded" aria-live="polite"></div>
        <div id="findings" data-bind="foreach: selectedStep().findings"><b data-bind="text: icon + ' ' + finding + ' '"></b></div>
        <div id="state"></div>`);
    const box = (id) => make('div', { id, className: state.className });
    one('#state').append(box('nodes'), box('flying'), box('rest'));
    state.remove();

    // The page fills the window, and each list scrolls by itself.
    document.head.insertAdjacentHTML('beforeend', `<style>
        body { height: 100vh; display: flex; flex-direction: column }
        .main-flex { flex: 1; min-height: 0; flex-wrap: nowrap }
        .main-flex > * { display: flex; flex-direction: column; overflow: auto }
        /* A diagram is up to 900px wide, so in a narrow window the left column shrinks. */
        .main-flex-left { flex: 0 0 clamp(300px, 100vw - 950px, 410px); min-width: 0 }
        .main-flex-left > :is(ul, ol) { overflow: auto; flex: 0 1 auto; min-height: 2.6em; max-height: 30vh; margin: 0 }
        .main-flex-left > .path-list { flex: 1 1 0; min-height: 5em; max-height: none }
        .main-flex-left > ul:last-child { flex: none; max-height: 40vh; padding-bottom: 5px }
        .main-flex-left > ul:last-child:not(:has(li))::before { content: 'The run has ended: no action is possible.' }
        .main-flex-left > ul { padding-left: 22px }
        .main-flex-left .heading-with-controls h2 { margin-right: 5px }
        .main-flex-left label { white-space: nowrap }
        @media (width < 1360px) { .main-flex-left { font-size: 13px } }
        .main-flex-right { min-width: 0; margin: 0 10px }
        h1 { font-size: 20px }
        h2 { font-size: 16px }
        #state { display: grid; grid-template-columns: 3fr 2fr; gap: 0 5px }
        #nodes { grid-row: span 2 }
        #state > * { white-space: pre-wrap }
        #flying { max-height: 17vh; overflow: auto }
        #flying:empty, #rest:empty { display: none }
        #findings { font-size: 12px }
        #caption { margin: 5px 0 }
        #caption p, #ahead p, #findings { margin: 2px 0 }
        #marks button { margin-right: 5px; max-width: 26em; overflow: hidden; white-space: nowrap; text-overflow: ellipsis }
        #marks button, #what-if { background: #ffe9a8; border: 0; border-radius: 5px; padding: 2px 8px; cursor: pointer }
        #what-if { float: right; margin-top: 3px; background: #e7ecef }
        #ahead { flex: none; margin-bottom: 3px; font-size: 13px }
        .path-list li:nth-child(-n+2) { list-style: none }
        .path-list a::after { content: attr(data-fold); font-style: italic }
        #status { padding: 0 }
        #status li { display: inline; margin-right: .6em }
        #status li::after { content: ' ' }
        #verdicts { max-height: none }
        #verdicts a, #ahead a { text-decoration: underline }
        #note { margin: 5px 0 0; font-weight: bold }
        #caveats { margin: 3px 0; font-size: 12px }
        p:empty, #ahead:empty { display: none }
        .hscroll { flex: 1 1 0; width: auto; min-height: 12em; overflow: auto; background: #fff; color: #222 }
        /* Below 70 % the text is unreadable, so the box then scrolls sideways. */
        .hscroll svg { display: block; max-width: 100%; min-width: calc(.7 * var(--width)); height: auto }
    </style>`);
}
